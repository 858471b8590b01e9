// Prints the result of an SQL job.
#pragma once

#include <cstdint>

#include "client/kvctl/text/job_rows.h"
#include "client/lib/connection/jobs_client.h"

namespace kvd::kvctl {

// Prints at most `limit` rows (0: all) on standard output. See SqlRowWriter.
void PrintSqlRows(const v1::JobStatus& job, client::ResultReader* reader, RowFormat format,
                  bool verbatim, uint64_t limit);

}  // namespace kvd::kvctl
