// The owners and connections that have used one loop recently. Pure.
#pragma once

#include <map>
#include <memory>
#include <string_view>

#include "server/admission/owner.h"

namespace kvd::admission {

// The name of the owner of forwarded requests. It points into `id`, the ID of their direct owner.
inline std::string_view ForwardedName(const uint64_t& id) {
  return {reinterpret_cast<const char*>(&id), sizeof id};
}

class OwnerTable {
 public:
  // The name in a key points into its owner.
  using Owners = std::map<std::pair<OwnerKind, std::string_view>, std::shared_ptr<Owner>>;

  // Creates the connection and its owner if necessary.
  const ConnectionPtr& Find(OwnerKind kind, std::string_view name, std::string_view address);
  // Any connection of the owner with this ID; null if there is none.
  Connection* FindById(uint64_t id) const;
  // Once a second: forgets idle connections and owners. Users and keyspaces keep their totals.
  void Sweep();
  void Clear();

  const Owners& owners() const { return owners_; }
  // Of forgotten owners of the kind kConnection.
  const Usage& past_anonymous_usage() const { return past_anonymous_usage_; }

 private:
  Owner* FindTwin(const Owner& owner) const;

  Owners owners_;
  std::map<uint64_t, Owner*> by_id_;
  const ConnectionPtr* last_found_ = nullptr;  // since the last sweep
  size_t connections_ = 0;
  Usage past_anonymous_usage_;
};

}  // namespace kvd::admission
