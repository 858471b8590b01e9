// Copies the rows of a backup from the cluster into its segments. For a full one the leaders of the
// groups stream their parts at the same time.
#pragma once

#include <functional>

#include "client/tools/backup/create.h"

namespace kvd::backup {

// Continues at the position in the link's manifest, and saves the progress every few seconds. Calls
// `renew_pin` once a minute.
absl::Status CopyRows(client::AnyStore* stores, const CreateOptions& options,
                      const std::function<void()>& renew_pin, Link* link);

}  // namespace kvd::backup
