#include "client/kvctl/jobs/sql_result.h"

#include "client/kvctl/common/context.h"
#include "client/kvctl/jobs/job_tables.h"
#include "client/kvctl/text/sql_rows.h"

namespace kvd::kvctl {

void PrintSqlRows(const v1::JobStatus& job, client::ResultReader* reader, RowFormat format,
                  bool verbatim, uint64_t limit) {
  SqlRowWriter writer(job, format, verbatim, &std::cout);
  ForRows(reader, limit, [&writer](const auto& row) { OrFail(writer.Add(row.value())); });
  writer.Flush();
  std::cout.flush();
  if (writer.guarded() > 0)
    std::cerr << "put ' before " << writer.guarded()
              << " cells that a spreadsheet would evaluate as formulas; --verbatim leaves them "
                 "unchanged\n";
}

}  // namespace kvd::kvctl
