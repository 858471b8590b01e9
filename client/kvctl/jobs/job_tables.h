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

// Calls `show` with each row of a result, at most `limit` times (0: no limit).
template <class ShowRow>
void ForRows(client::ResultReader* reader, uint64_t limit, const ShowRow& show) {
  for (uint64_t shown = 0; (limit == 0 || shown < limit) && std::cout; ++shown) {
    const v1::FetchResultResponse::Row* row = reader->NextRow();
    if (row == nullptr) return OrFail(reader->status());
    show(*row);
  }
}
// Prints the rows of at most `limit` keys (0: all), under a header if the result is a table.
void PrintResult(const v1::JobSpec& spec, client::ResultReader* reader, RowFormat format,
                 uint64_t limit);

}  // namespace kvd::kvctl
