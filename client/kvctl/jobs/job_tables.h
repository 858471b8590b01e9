// Jobs that read or write tables.
#pragma once

#include "client/kvctl/common/context.h"
#include "client/kvctl/text/job_rows.h"
#include "client/lib/connection/jobs_client.h"

namespace kvd::kvctl {

// Whether the stores handle the table descriptors of jobs. If so, the next two functions do
// nothing.
bool StoresResolveTables(Context& context);
// Gives a job that reads fields the format and the columns of its inputs, unless it names a format.
void AddLayouts(Context& context, v1::JobSpec* spec);
// Notes the columns of the prefix that a finished job has written a table to.
void SaveResultLayout(Context& context, const v1::JobSpec& spec);
// Prints the rows of at most `limit` keys (0: all) under a header. False: the result is no table.
bool PrintResultTable(const v1::JobSpec& spec, client::ResultReader* reader, RowFormat format,
                      uint64_t limit);

}  // namespace kvd::kvctl
