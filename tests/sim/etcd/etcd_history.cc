#include "tests/sim/etcd/etcd_history.h"

#include "absl/strings/str_cat.h"

namespace kvd::sim {
namespace {

using Keys = std::map<std::string, mvccpb::KeyValue>;

// The keys at each revision; empty if the events contradict each other, and `wrong` says how.
std::vector<Keys> Replay(const std::vector<mvccpb::Event>& events, int64_t first_revision,
                         std::string* wrong) {
  std::vector<Keys> states(static_cast<size_t>(first_revision) + 1);
  for (const mvccpb::Event& event : events) {
    const mvccpb::KeyValue& kv = event.kv();
    auto revision = static_cast<size_t>(kv.mod_revision());
    if (revision == states.size()) states.push_back(states.back());
    bool follows = revision + 1 == states.size();
    mvccpb::KeyValue before = states.back()[kv.key()];
    follows = follows && before.SerializeAsString() == event.prev_kv().SerializeAsString();
    if (event.type() == mvccpb::Event::DELETE) {
      follows = follows && before.version() != 0;
      states.back().erase(kv.key());
    } else {
      int64_t created = before.version() != 0 ? before.create_revision() : kv.mod_revision();
      follows = follows && kv.version() == before.version() + 1 && kv.create_revision() == created;
      states.back()[kv.key()] = kv;
    }
    if (follows) continue;
    *wrong = absl::StrCat(event.ShortDebugString(), " after revision ", states.size() - 1, " and ",
                          before.ShortDebugString());
    return {};
  }
  return states;
}

template <class Request>
std::string KeysOf(const Keys& keys, const Request& request) {
  std::string all;
  for (auto it = keys.lower_bound(request.key()); it != keys.end(); ++it) {
    if (it->first != request.key() && it->first >= request.range_end()) break;
    all += it->second.SerializeAsString();
  }
  return all;
}

bool Fits(const etcdserverpb::RequestOp& op, const etcdserverpb::ResponseOp& told, size_t revision,
          const std::vector<Keys>& states) {
  const Keys& now = states[revision];
  if (op.has_request_put()) {
    auto kv = now.find(op.request_put().key());
    return kv != now.end() && kv->second.value() == op.request_put().value() &&
           kv->second.lease() == op.request_put().lease() &&
           kv->second.mod_revision() == static_cast<int64_t>(revision);
  }
  std::string got;
  if (op.has_request_delete_range()) {
    for (const auto& kv : told.response_delete_range().prev_kvs()) got += kv.SerializeAsString();
    return KeysOf(now, op.request_delete_range()).empty() &&
           (got.empty() || got == KeysOf(states[revision - 1], op.request_delete_range()));
  }
  for (const auto& kv : told.response_range().kvs()) got += kv.SerializeAsString();
  auto at = static_cast<size_t>(op.request_range().revision());
  return got == KeysOf(at != 0 ? states[at] : now, op.request_range());
}

bool Fits(const EtcdHistory::Answered& a, const std::vector<Keys>& states) {
  auto revision = static_cast<size_t>(a.response.header().revision());
  if (revision >= states.size() || a.response.header().revision() < a.known) return false;
  const auto& operations = a.response.succeeded() ? a.request.success() : a.request.failure();
  bool puts = !operations.empty() && operations[0].has_request_put();
  if (puts && a.response.header().revision() == a.known) return false;
  for (const etcdserverpb::Compare& compare : a.request.compare()) {
    const Keys& before = states[revision - (puts ? 1 : 0)];
    auto kv = before.find(compare.key());
    int64_t mod = kv != before.end() ? kv->second.mod_revision() : 0;
    if ((mod == compare.mod_revision()) != a.response.succeeded()) return false;
  }
  for (int i = 0; i < operations.size(); ++i) {
    if (!Fits(operations[i], a.response.responses(i), revision, states)) return false;
  }
  return true;
}

}  // namespace

std::string EtcdHistory::Check() const {
  std::string wrong;
  std::vector<Keys> states = Replay(watches[0].events, first_revision, &wrong);
  if (!wrong.empty()) return wrong;
  for (const Answered& a : answered) {
    if (Fits(a, states)) continue;
    return absl::StrCat(a.request.ShortDebugString(), " after revision ", a.known, " gave ",
                        a.response.ShortDebugString());
  }
  for (const Watched& watch : watches) {
    std::string expected, got;
    for (mvccpb::Event event : watches[0].events) {
      if (!watch.prev_kv) event.clear_prev_kv();
      if (event.kv().key().starts_with(watch.prefix)) expected += event.SerializeAsString();
    }
    for (const mvccpb::Event& event : watch.events) got += event.SerializeAsString();
    if (got != expected) return absl::StrCat("the watch of '", watch.prefix, "' got other events");
  }
  return "";
}

}  // namespace kvd::sim
