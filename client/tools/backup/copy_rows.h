// Copies the rows of a backup from the cluster into its file. For a full one the leaders of the
// groups stream their parts at the same time.
#pragma once

#include <functional>

#include "client/tools/backup/create.h"

namespace kvd::backup {

// Goes on where the link's manifest says, and saves that every 2 s and at the end. Calls
// `renew_pin` once a minute.
absl::Status CopyRows(client::AnyStore* stores, const CreateOptions& options,
                      const std::function<void()>& renew_pin, Link* link);

}  // namespace kvd::backup
