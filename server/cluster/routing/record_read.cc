#include "server/cluster/routing/record_read.h"

#include <utility>

#include "proto/foundation/runtime/running_loop.h"

namespace kvd::node {

void RespondFromRecords(RecordRead read, const StoreDone& done) {
  absl::StatusOr<wire::StoreResponse> response;
  bool whole = false;
  {
    Attempt attempt(&read.pieces);
    response = read.read();
    whole = attempt.whole();
  }
  if (whole) return done(std::move(response));
  // The fetch ends on the group's loop, which may be another one.
  read.disk.Fetch(read.pieces, ComesHome<>(nullptr, [read, done] {
                    if (!read.may_continue())
                      return done(absl::UnavailableError("the controller's leader has changed"));
                    RespondFromRecords(read, done);
                  }));
}

}  // namespace kvd::node
