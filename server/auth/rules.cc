#include "server/auth/rules.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/error.h"
#include "proto/types/table_descriptor.h"
#include "server/auth/secrets.h"

namespace kvd::acl {
namespace {

std::vector<KeyRange> Merged(std::vector<KeyRange> ranges) {
  std::sort(ranges.begin(), ranges.end(),
            [](const KeyRange& a, const KeyRange& b) { return a.start < b.start; });
  std::vector<KeyRange> merged;
  for (KeyRange& range : ranges) {
    if (merged.empty() || (!merged.back().end.empty() && merged.back().end < range.start)) {
      merged.push_back(std::move(range));
    } else if (!merged.back().Contains(range)) {
      merged.back().end = std::move(range.end);
    }
  }
  return merged;
}

std::string KeysOf(const Use& use) {
  if (use.shape == Use::Shape::kKey) return "key " + Printable(use.start);
  if (use.start.empty() && use.end.empty()) return "all keys";
  if (use.shape == Use::Shape::kPrefix) return "prefix " + Printable(use.start);
  return absl::StrCat("the keys from ", Printable(use.start), " to ",
                      use.end.empty() ? "the end" : Printable(use.end));
}

}  // namespace

Rights::Rights(const v1::User& user, const std::map<std::string, const v1::Role*>& roles)
    : name_(user.name()),
      id_(user.id()),
      password_hash_(user.password_hash()),
      etcd_keyspace_(user.etcd_keyspace()),
      requests_(user.requests_per_second()),
      bytes_(user.bytes_per_second()) {
  auto add = [this](const auto& grant, const KeyRange& keys) {
    const bool given[] = {grant.read(), grant.write(), grant.job()};
    for (size_t right = 0; right < std::size(given); ++right) {
      if (given[right]) ranges_[right].push_back(keys);
    }
  };
  for (const std::string& name : user.roles()) {
    admin_ = admin_ || name == kAdminRole;
    auto role = roles.find(name);
    if (role == roles.end()) continue;
    monitor_ = monitor_ || role->second->monitor();
    for (const v1::Grant& grant : role->second->grants()) add(grant, PrefixRange(grant.prefix()));
    for (const v1::RangeGrant& grant : role->second->range_grants())
      add(grant, {grant.start(), grant.end()});
  }
  for (std::vector<KeyRange>& ranges : ranges_) ranges = Merged(std::move(ranges));
}

bool Rights::Allows(const Use& use) const {
  bool may_have_descriptors =
      use.shape != Use::Shape::kKey || use.start.starts_with(kDescriptorPrefix);
  if (use.right == Right::kJob || !may_have_descriptors) return IsGranted(use);
  return AllowsDescriptors(use);
}

// The permission to read a row includes its descriptor. Changing a descriptor needs the permission
// to write its whole prefix, whatever is granted on the descriptor's own key. The same holds for
// the keys of a table's types and rules.
bool Rights::AllowsDescriptors(const Use& use) const {
  if (use.shape == Use::Shape::kKey) {
    std::string_view prefix = TableOfKey(use.start);
    if (use.right == Right::kWrite) return IsGranted({use.right, Use::Shape::kPrefix, prefix});
    const std::vector<KeyRange>& readable = ranges_[static_cast<size_t>(Right::kRead)];
    KeyRange rows = PrefixRange(std::string(prefix));
    return IsGranted(use) || std::any_of(readable.begin(), readable.end(),
                                         [&rows](const KeyRange& r) { return r.Overlaps(rows); });
  }
  KeyRange keys{std::string(use.start), std::string(use.end)};
  if (use.shape == Use::Shape::kPrefix) keys.end = PrefixEnd(keys.start);
  KeyRange all = DescriptorKeys({});
  if (keys.Empty() || !keys.Overlaps(all)) return IsGranted(use);
  auto prefix_of = [](std::string_view bound) {
    return bound.starts_with(kDescriptorPrefix) ? bound.substr(kDescriptorPrefix.size())
                                                : std::string_view();
  };
  bool by_rows =
      IsGranted({use.right, Use::Shape::kRange, prefix_of(keys.start), prefix_of(keys.end)});
  if (use.right == Right::kRead) return IsGranted(use) || (by_rows && all.Contains(keys));
  // A range that starts within the suffix of such a key has that key, but not the table's rows.
  std::string_view first = prefix_of(keys.start);
  for (size_t end = first.find('\0'); end != first.npos; end = first.find('\0', end + 1)) {
    std::string_view table = first.substr(0, end);
    const bool has_details = keys.Contains(TypesKey(table)) || keys.Contains(RulesKey(table));
    if (has_details && !IsGranted({use.right, Use::Shape::kPrefix, table})) return false;
  }
  return by_rows && (all.Contains(keys) || IsGranted(use));
}

bool Rights::IsGranted(const Use& use) const {
  const std::vector<KeyRange>& ranges = ranges_[static_cast<size_t>(use.right)];
  auto after = std::upper_bound(
      ranges.begin(), ranges.end(), use.start,
      [](std::string_view key, const KeyRange& range) { return key < range.start; });
  if (after == ranges.begin() || !std::prev(after)->Contains(use.start)) return false;
  if (use.shape == Use::Shape::kKey) return true;
  KeyRange wanted{std::string(use.start), std::string(use.end)};
  if (use.shape == Use::Shape::kPrefix) wanted.end = PrefixEnd(wanted.start);
  return std::prev(after)->Contains(wanted);
}

absl::Status Rights::Check(const Need& need) const {
  if (need.level > (admin_ ? Level::kAdmin : monitor_ ? Level::kMonitor : Level::kUser)) {
    return absl::PermissionDeniedError(
        absl::StrCat("user ", name_, " may not call ", ToAbsl(need.action), ": it needs ",
                     need.level == Level::kStore ? "a store's certificate" : "the role admin",
                     need.level == Level::kMonitor ? ", or the permission monitor" : ""));
  }
  if (admin_) return absl::OkStatus();
  for (const Use& use : need.uses) {
    if (Allows(use)) continue;
    return absl::PermissionDeniedError(absl::StrCat("user ", name_, " has no ",
                                                    kRightNames[static_cast<size_t>(use.right)],
                                                    " permission on ", KeysOf(use)));
  }
  return absl::OkStatus();
}

absl::Status Rights::CountRequest(MonotonicTime now) const {
  for (const RateLimit* limit : {&requests_, &bytes_}) {
    Duration wait = limit->Wait(now);
    if (wait == Duration::zero()) continue;
    const std::string why = absl::StrCat("user ", name_, " is limited to ", limit->per_second(),
                                         limit == &bytes_ ? " bytes" : " requests", " per second");
    return WithReason(BusyError(why, std::chrono::ceil<milliseconds>(wait).count()),
                      ErrorReason::kRateLimited);
  }
  requests_.Charge(1, now);
  return absl::OkStatus();
}

uint64_t Rights::credential() const {
  // The first bytes of the salt.
  return IsPasswordHash(password_hash_)
             ? Reader(std::string_view(password_hash_).substr(1)).Fixed64()
             : 0;
}

bool Rights::CountKeepAlive(MonotonicTime now) const {
  if (keep_alives_.Wait(now) != Duration::zero()) return false;
  keep_alives_.Charge(1, now);
  return true;
}

Rules::Rules(const internal::v1::AccessRecord& record)
    : enabled_(record.rules().enabled()),
      revision_(record.revision()),
      token_key_(record.token_key()) {
  std::map<std::string, const v1::Role*> roles;
  for (const v1::Role& role : record.rules().roles()) roles[role.name()] = &role;
  for (const v1::User& user : record.rules().users()) users_.try_emplace(user.name(), user, roles);
}

const Rights* Rules::Find(const std::string& user) const {
  auto found = users_.find(user);
  return found == users_.end() ? nullptr : &found->second;
}

std::string Rules::MakeToken(const Rights& user, uint64_t end_ms, bool with_identity) const {
  constexpr size_t kIdentityBytes = 16;
  std::string name =
      IsPlainUserName(user.name()) ? user.name() : "%" + absl::WebSafeBase64Escape(user.name());
  std::string claim = absl::StrCat(name, ":", end_ms, ":");
  std::string token =
      claim + absl::BytesToHexString(Sign(token_key_, claim + user.password_hash()));
  if (!with_identity) return token;
  const std::string identity = Sign(token_key_, absl::StrCat(claim, "id:", user.id()));
  return absl::StrCat(token, ":", absl::BytesToHexString(identity.substr(0, kIdentityBytes)));
}

Rules::Token Rules::ReadToken(const std::string& token) const {
  std::vector<std::string> parts = absl::StrSplit(token, absl::MaxSplits(':', 3));
  Token read;
  if (parts.size() < 3 || !absl::SimpleAtoi(parts[1], &read.end_ms)) return {};
  std::string name = parts[0];
  if (name.starts_with('%') && !absl::WebSafeBase64Unescape(parts[0].substr(1), &name)) return {};
  read.user = Find(name);
  if (read.user == nullptr) return {};
  const bool with_identity = parts.size() == 4;
  const std::string current = MakeToken(*read.user, read.end_ms, with_identity);
  if (!read.user->password_hash().empty() && SameSecret(token, current)) return read;
  read.superseded = true;
  return with_identity && SameSecret(parts[3], current.substr(current.rfind(':') + 1)) ? read
                                                                                       : Token();
}

const Rights* Rules::FindByToken(const std::string& token, uint64_t now_ms) const {
  const Token read = ReadToken(token);
  return read.superseded || read.end_ms <= now_ms ? nullptr : read.user;
}

}  // namespace kvd::acl
