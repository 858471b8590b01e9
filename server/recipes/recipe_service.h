// Executes the requests on locks, queues and collections. See docs/internals/recipes.md. Lives on
// the context's loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proto/foundation/base/ids.h"
#include "server/group/state/command.h"
#include "server/recipes/base/context.h"
#include "server/recipes/census.h"

namespace kvd::served {

class RecipeService {
 public:
  // Receives the highest timestamp that the response reflects. The header is not filled in.
  using Done = std::function<void(ResponseItem, uint64_t token)>;

  explicit RecipeService(Context context);
  // Fails the calls in progress.
  ~RecipeService();

  const Census& census() const;
  uint32_t cluster_version() const;
  void RaiseClusterVersion(uint32_t version);

  // `group` is the one that the request was routed to, if any. Requires: CheckRecipe accepts it.
  void Execute(RequestItem request, GroupId group, Done done);
  // Ends the waits of the group's calls whose callers continue, so that they find its new leader.
  void EndWaits(GroupId group);

  // Whether a client's ordinary write concerns a lock or a collection. It must then be passed to
  // Intercept, which executes it.
  bool Concerns(const RequestItem& write) const;
  void Intercept(RequestItem write, std::function<void(ResponseItem)> done);

  // Marks the collections with these prefixes as needing a repair, if they have indexes. Unless
  // `marked_at` is 0, it only renews the marks that existed at that timestamp. May call back
  // immediately, and does not after this object's destruction.
  void MarkCollections(const std::vector<std::string>& prefixes, uint64_t marked_at,
                       std::function<void(const absl::Status&)> done);
  // Deletes some records of one collection with their index entries, if they are unchanged. Reports
  // whether that has ended without an error, and calls back as MarkCollections does.
  void ExpireRecords(std::vector<shard::DueRecord> records, std::function<void(bool)> done);

 private:
  struct Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace kvd::served
