#include "client/kvctl/jobs/sql_result.h"

#include "client/kvctl/common/context.h"
#include "client/kvctl/text/sql_rows.h"

namespace kvd::kvctl {

void PrintSqlRows(const v1::JobStatus& job, client::ResultReader* reader, RowFormat format,
                  bool verbatim, uint64_t limit) {
  SqlRowWriter writer(job, format, verbatim, &std::cout);
  uint64_t left = limit == 0 ? UINT64_MAX : limit;
  for (v1::FetchResultResponse page; left > 0 && reader->Next(&page);) {
    for (int i = 0; i < page.rows_size() && left > 0; ++i, --left)
      OrFail(writer.Add(page.rows(i).value()));
  }
  OrFail(reader->status());
  writer.Flush();
  std::cout.flush();
  if (writer.guarded() > 0)
    std::cerr << "put ' before " << writer.guarded()
              << " cells that a spreadsheet would evaluate as formulas; --verbatim leaves them "
                 "unchanged\n";
}

}  // namespace kvd::kvctl
