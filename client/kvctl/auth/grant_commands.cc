// role grant, role revoke, and the table of role list.
#include <optional>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/kvctl/auth/access_change.h"
#include "client/kvctl/text/format.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {
namespace {

struct GrantArgs {
  std::string role;
  std::string rights;
  std::optional<std::string> prefix;
  std::optional<std::string> key;
  std::vector<std::string> range;
};

std::optional<KeyRange> KeysToGrant(const Context& context, const GrantArgs& args) {
  if (!args.range.empty())
    return KeyRange{OrFail(context.Bytes(args.range[0])), OrFail(context.Bytes(args.range[1]))};
  if (!args.prefix && !args.key) return std::nullopt;
  std::string start = OrFail(context.Bytes(args.key ? *args.key : *args.prefix));
  return KeyRange{start, args.key ? start + '\0' : PrefixEnd(start)};
}

v1::Role RoleToGrant(const Context& context, const GrantArgs& args) {
  std::set<std::string> rights;
  for (absl::string_view word : absl::StrSplit(args.rights, ',')) {
    std::string right = absl::AsciiStrToLower(absl::StripAsciiWhitespace(word));
    if (right != "read" && right != "write" && right != "job" && right != "monitor") {
      throw Failure{
          absl::InvalidArgumentError("permission " + Printable(right) +
                                     " is not read, write, job or monitor; admin is a role")};
    }
    rights.insert(right);
  }
  v1::Role role;
  role.set_name(args.role);
  role.set_monitor(rights.erase("monitor") != 0);
  std::optional<KeyRange> keys = KeysToGrant(context, args);
  if (role.monitor() && keys.value_or(KeyRange()) != KeyRange())
    throw Failure{
        absl::InvalidArgumentError("monitor applies to the whole cluster: grant it without keys")};
  if (rights.empty()) return role;
  if (!keys)
    throw Failure{absl::InvalidArgumentError("prefix is required, or else --key or --range")};
  auto with_rights = [&rights](auto* grant) {
    grant->set_read(rights.contains("read"));
    grant->set_write(rights.contains("write"));
    grant->set_job(rights.contains("job"));
    return grant;
  };
  if (keys->end == PrefixEnd(keys->start)) {
    with_rights(role.add_grants())->set_prefix(keys->start);
  } else {
    v1::RangeGrant* grant = with_rights(role.add_range_grants());
    grant->set_start(keys->start);
    grant->set_end(keys->end);
  }
  return role;
}

void AddSetRights(CLI::App* command, const Context& context, bool give) {
  auto args = std::make_shared<GrantArgs>();
  command->add_option("role", args->role, "The role's name")->required();
  command
      ->add_option("rights", args->rights,
                   "Permissions, separated by commas: read, write, job; or monitor, without keys")
      ->required();
  auto* prefix = command->add_option_function<std::string>(
      "prefix", [args](const std::string& text) { args->prefix = text; },
      "Key prefix; \"\" for all keys");
  auto* key = command
                  ->add_option_function<std::string>(
                      "--key", [args](const std::string& text) { args->key = text; },
                      "One key instead of a prefix")
                  ->excludes(prefix);
  command
      ->add_option("--range", args->range,
                   "START END: keys from START up to, but not including, END")
      ->expected(2)
      ->allow_extra_args(false)
      ->excludes(prefix, key);
  command->callback([&context, args, give] {
    v1::ChangeAccessRequest change;
    *(give ? change.mutable_grant() : change.mutable_revoke()) = RoleToGrant(context, *args);
    ChangeAccess(context, change);
  });
}

}  // namespace

std::string RolesText(const v1::ShowAccessResponse& rules) {
  auto quoted = [](const std::string& key) { return "\"" + Escape(key) + "\""; };
  auto rights = [](const auto& grant) {
    return absl::StrCat(grant.read() ? ",read" : "", grant.write() ? ",write" : "",
                        grant.job() ? ",job" : "")
        .erase(0, 1);
  };
  std::vector<std::vector<std::string>> rows = {{"ROLE", "RIGHTS", "PREFIX"},
                                                {kAdminRole, "all", quoted("")}};
  for (const v1::Role& role : rules.roles()) {
    if (role.monitor() || (role.grants().empty() && role.range_grants().empty()))
      rows.push_back({role.name(), role.monitor() ? "monitor" : "-", "-"});
    for (const v1::Grant& grant : role.grants())
      rows.push_back({role.name(), rights(grant), quoted(grant.prefix())});
    for (const v1::RangeGrant& grant : role.range_grants()) {
      rows.push_back(
          {role.name(), rights(grant),
           grant.end() == grant.start() + '\0'
               ? "--key " + quoted(grant.start())
               : absl::StrCat("--range ", quoted(grant.start()), " ", quoted(grant.end()))});
    }
  }
  return Table(rows);
}

void AddGrantCommands(CLI::App* role, const Context& context) {
  AddSetRights(role->add_subcommand("grant", "Grant permissions; creates the role if needed"),
               context, /*give=*/true);
  AddSetRights(role->add_subcommand("revoke", "Revoke permissions"), context, /*give=*/false);
}

}  // namespace kvd::kvctl
