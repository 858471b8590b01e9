#include "server/admission/owner_table.h"

#include <cstring>
#include <utility>

#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/crc64.h"

namespace kvd::admission {

const ConnectionPtr& OwnerTable::Find(OwnerKind kind, std::string_view name,
                                      std::string_view address) {
  if (last_found_ != nullptr) {
    const Connection& last = **last_found_;
    if (last.address == address && last.owner->kind == kind && last.owner->name == name)
      return *last_found_;
  }
  auto found = owners_.find({kind, name});
  if (found == owners_.end()) {
    auto owner = std::make_shared<Owner>();
    owner->kind = kind;
    owner->name = name;
    owner->id = (Crc64(name) << 3) | (static_cast<uint64_t>(kind) + 1);
    by_id_[owner->id] = owner.get();
    found = owners_.emplace(Owners::key_type(kind, owner->name), owner).first;
    owner->twin = FindTwin(*owner);
    if (owner->twin != nullptr) owner->twin->twin = owner.get();
  }
  auto& connections = found->second->connections;
  auto connection = connections.find(address);
  if (connection == connections.end()) {
    connection = connections.emplace(address, std::make_shared<Connection>()).first;
    connection->second->owner = found->second;
    connection->second->address = address;
    connection->second->last_read_bytes = found->second->read_bytes;
    ++connections_;
  }
  connection->second->idle_seconds = 0;
  last_found_ = &connection->second;
  return connection->second;
}

Owner* OwnerTable::FindTwin(const Owner& owner) const {
  if (owner.kind != OwnerKind::kForwarded) {
    auto found = owners_.find({OwnerKind::kForwarded, ForwardedName(owner.id)});
    return found != owners_.end() && found->second->twin == nullptr ? found->second.get() : nullptr;
  }
  uint64_t id = 0;
  KVD_CHECK(owner.name.size() == sizeof id);
  std::memcpy(&id, owner.name.data(), sizeof id);
  auto found = by_id_.find(id);
  bool direct = found != by_id_.end() && found->second->kind != OwnerKind::kForwarded;
  return direct ? found->second : nullptr;
}

Connection* OwnerTable::FindById(uint64_t id) const {
  auto found = by_id_.find(id);
  if (found == by_id_.end() || found->second->connections.empty()) return nullptr;
  return found->second->connections.begin()->second.get();
}

void OwnerTable::Sweep() {
  constexpr size_t kManyConnections = 4096;
  last_found_ = nullptr;
  // Clients that open a connection for each request must not fill the memory.
  const int connection_seconds = connections_ > kManyConnections ? 1 : 60;
  std::erase_if(owners_, [&](const auto& entry) {
    Owner& owner = *entry.second;
    owner.slow_lines = 0;
    connections_ -= std::erase_if(owner.connections, [&](const auto& item) {
      Connection& connection = *item.second;
      bool used =
          item.second.use_count() > 1 ||
          !std::ranges::all_of(connection.waiting, [](auto& tasks) { return tasks.empty(); });
      connection.idle_seconds = used ? 0 : connection.idle_seconds + 1;
      if (connection.idle_seconds <= connection_seconds) return false;
      owner.past_usage.Add(connection.usage);
      return true;
    });
    bool used = !owner.connections.empty() || owner.scheduled || owner.writer_periods > 0;
    bool named = owner.kind == OwnerKind::kUser || owner.kind == OwnerKind::kKeyspace;
    if (used || named) return false;
    KVD_CHECK(owner.waiting == 0 && owner.buffered_bytes == 0 && owner.memory.bytes == 0);
    by_id_.erase(owner.id);
    if (owner.twin != nullptr) owner.twin->twin = nullptr;
    if (owner.kind == OwnerKind::kConnection) past_anonymous_usage_.Add(owner.past_usage);
    return true;
  });
}

void OwnerTable::Clear() {
  last_found_ = nullptr;
  by_id_.clear();
  for (const auto& [key, owner] : std::exchange(owners_, {})) {
    owner->turns = {};
    owner->twin = nullptr;
    for (const auto& [address, connection] : std::exchange(owner->connections, {})) {
      for (std::list<Task>& tasks : connection->waiting) std::list<Task>().swap(tasks);
    }
  }
}

}  // namespace kvd::admission
