// Copies a live etcd: all keys at one revision, page by page, and then the changes since that
// revision, from a watch.
#pragma once

#include <functional>

#include "client/tools/etcd_import/source.h"
#include "client/tools/etcd_import/target.h"

namespace kvd::etcd_import {

// Once the copy is complete, it follows the source for as long as `follows` returns true. It then
// takes over the changes up to a revision that it reads afterwards. Gives the number of keys in
// kvd. ABORTED: the source has compacted a revision that was still needed.
absl::StatusOr<int64_t> CopyLive(Source* source, Target* target,
                                 const std::function<bool()>& follows);

}  // namespace kvd::etcd_import
