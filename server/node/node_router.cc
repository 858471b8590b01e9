#include "server/node/node_router.h"

#include <algorithm>

namespace kvd::node {

using service::Route;

shard::DataGroup* NodeRouter::Here(GroupId group) const {
  LocalGroup* local = groups_->Find(group);
  return local != nullptr && Sees(group) ? local->group.get() : nullptr;
}

Route NodeRouter::To(GroupId group) {
  Route route;
  if (!group || stopped_) return route;
  route.group = group;
  route.here = Here(group);
  if (route.here != nullptr) {
    route.leader = host_->LeaderStore(group);
  } else if (groups_->Find(group) != nullptr) {
    route.leader = routing_->LeaderOf(group);
    route.other_loop = !route.leader || route.leader == self_;
    route.beside = true;
  }
  if (!route.leader && !route.other_loop) {
    route.leader = routing_->LeaderOf(group);
    route.guessed = route.here != nullptr;
    if (route.leader == self_) {
      // The replica here does not lead, or there was one once.
      if (!route.guessed) routing_->NoteUnhelpful(group, self_);
      route.leader = route.guessed ? StoreId() : routing_->LeaderOf(group);
    }
  }
  route.address = route.leader == self_ ? address_ : routing_->AddressOf(route.leader);
  return route;
}

std::vector<NodeRouter::Served> NodeRouter::ServedHere() const {
  std::vector<Served> served;
  for (const auto& [id, local] : groups_->all()) {
    if (!Sees(id)) continue;
    for (const auto& [start, shard] : local.group->meta().shards.shards()) {
      if (shard.state == shard::ShardState::kServing)
        served.push_back({shard.range, shard.id, shard.epoch, id});
    }
  }
  return served;
}

// Whoever serves it, else who gets it from a group here.
GroupId NodeRouter::OwnerHere(const Lookup& lookup) const {
  GroupId next;
  for (const auto& [id, local] : groups_->all()) {
    if (!Sees(id)) continue;
    const shard::ShardDescriptor* shard = lookup(local.group->meta().shards);
    if (shard == nullptr) continue;
    if (shard->state == shard::ShardState::kServing) return id;
    if (shard->state == shard::ShardState::kFrozen) next = shard->peer;
  }
  return next;
}

GroupId NodeRouter::OwnerElsewhere(std::string_view key, bool before) const {
  for (const Served& served : served_elsewhere_) {
    const KeyRange& range = served.range;
    bool last =
        before && (key.empty() ? range.end.empty()
                               : range.start < key && (range.end.empty() || key <= range.end));
    if (last || (!before && range.Contains(key))) return served.group;
  }
  return GroupId();
}

Route NodeRouter::Find(std::string_view key) {
  const client::Routing::Shard* shard = routing_->Find(key);
  if (shard != nullptr) return To(shard->group);
  GroupId here = OwnerHere([key](const shard::ShardTable& shards) { return shards.At(key); });
  return To(here ? here : OwnerElsewhere(key, /*before=*/false));
}

client::Routing::Shards::const_iterator NodeRouter::ShardBefore(std::string_view end) const {
  const auto& shards = routing_->shards();
  auto it = end.empty() ? shards.end() : shards.lower_bound(end);
  return it == shards.begin() ? shards.end() : std::prev(it);
}

Route NodeRouter::FindBefore(std::string_view end) {
  auto shard = ShardBefore(end);
  if (shard != routing_->shards().end()) return To(shard->second.group);
  GroupId here = OwnerHere([end](const shard::ShardTable& shards) { return shards.Before(end); });
  return To(here ? here : OwnerElsewhere(end, /*before=*/true));
}

std::vector<service::LocatedShard> NodeRouter::LocateHere(std::string_view start,
                                                          std::string_view end, size_t most) {
  std::vector<service::LocatedShard> out;
  std::vector<Served> served = ServedHere();
  served.insert(served.end(), served_elsewhere_.begin(), served_elsewhere_.end());
  for (const Served& shard : served) {
    bool before = !shard.range.end.empty() && shard.range.end <= start;
    if (before || (!end.empty() && shard.range.start >= end)) continue;
    out.push_back({shard.range, shard.shard, shard.epoch, To(shard.group)});
  }
  std::sort(out.begin(), out.end(),
            [](const auto& a, const auto& b) { return a.range.start < b.range.start; });
  out.resize(std::min(out.size(), most));
  return out;
}

std::vector<service::LocatedShard> NodeRouter::Locate(std::string_view start, std::string_view end,
                                                      size_t most) {
  const auto& shards = routing_->shards();
  if (shards.empty()) return LocateHere(start, end, most);
  std::vector<service::LocatedShard> out;
  auto it = shards.upper_bound(start);
  if (it != shards.begin()) --it;
  for (; it != shards.end() && out.size() < most; ++it) {
    if (!end.empty() && it->first >= end) break;
    auto next = std::next(it);
    KeyRange range{it->first, next == shards.end() ? "" : next->first};
    out.push_back({range, it->second.id, it->second.epoch, To(it->second.group)});
  }
  return out;
}

ErrorInfo NodeRouter::WhoHas(std::string_view key, bool before, GroupId not_this) {
  ErrorInfo info;
  info.reason = ErrorReason::kShardMoved;
  // A group that is handing the shard over knows first.
  if (shard::DataGroup* here = Here(not_this)) {
    const shard::ShardTable& shards = here->meta().shards;
    const shard::ShardDescriptor* shard = before ? shards.Before(key) : shards.At(key);
    if (shard != nullptr && shard->state == shard::ShardState::kFrozen) {
      info.shard = shard->id;
      info.epoch = shard->epoch;
      info.group = shard->peer;
    }
  }
  if (!info.group) {
    auto it = before ? ShardBefore(key) : routing_->shards().upper_bound(key);
    if (!before) it = it == routing_->shards().begin() ? routing_->shards().end() : std::prev(it);
    if (it != routing_->shards().end() && it->second.group != not_this) {
      info.shard = it->second.id;
      info.epoch = it->second.epoch;
      info.group = it->second.group;
    }
  }
  if (info.group) {
    info.leader_address = To(info.group).told_address();
  } else if (on_outdated) {
    on_outdated();
  }
  return info;
}

void NodeRouter::Note(std::string_view key, bool before, const Route& asked,
                      const ErrorInfo& refusal) {
  if (refusal.reason == ErrorReason::kNotLeader) {
    if (refusal.group && refusal.group != asked.group) {
      // It took the request for another group's: that says nothing of this one.
      if (refusal.leader) routing_->NoteLeader(refusal.group, refusal.leader);
    } else if (refusal.leader && refusal.leader != asked.leader) {
      routing_->NoteAddress(refusal.leader, refusal.leader_address);
      routing_->NoteLeader(asked.group, refusal.leader);
    } else {
      routing_->NoteUnhelpful(asked.group, asked.leader);
    }
    return;
  }
  auto it = before ? ShardBefore(key) : routing_->shards().end();
  std::string_view at = it == routing_->shards().end() ? key : std::string_view(it->first);
  if (refusal.group) routing_->NoteMoved(at, refusal.shard, refusal.epoch, refusal.group);
  if (on_outdated) on_outdated();
}

}  // namespace kvd::node
