#include "server/daemon/job_host/input_page.h"

#include <string>
#include <tuple>
#include <vector>

#include "absl/status/statusor.h"
#include "gtest/gtest.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/random.h"

namespace kvd::jobs {
namespace {

using PageRows = std::vector<std::tuple<std::string, std::string, bool>>;

// Short keys of few letters are often prefixes of each other.
std::string RandomText(Random* random, uint64_t size_max) {
  std::string text(random->Below(size_max + 1), '\0');
  for (char& letter : text) letter = static_cast<char>(random->Below(3) * 127);
  return text;
}

InputPage FillPage(Random* random, size_t bytes, PageRows* rows) {
  InputPageWriter writer(bytes);
  for (;;) {
    rows->emplace_back(RandomText(random, 6), RandomText(random, 200), random->Chance(0.5));
    if (!std::apply([&writer](const auto&... row) { return writer.Add(row...); }, rows->back()))
      break;
  }
  rows->pop_back();
  return std::move(writer).Finish("end", /*more=*/true);
}

absl::StatusOr<PageRows> RowsOfPage(const InputPage& page) {
  PageRows rows;
  absl::Status status =
      VisitRows(page, [&rows](std::string_view key, std::string_view value, bool temporary) {
        rows.emplace_back(key, value, temporary);
        return true;
      });
  if (!status.ok()) return status;
  return rows;
}

TEST(InputPageTest, ReturnsTheAcceptedRowsAndExceedsItsSizeOnlyForOneRow) {
  Random random(1);
  for (size_t bytes = 0; bytes < 2'000; ++bytes) {
    PageRows rows;
    const InputPage page = FillPage(&random, bytes, &rows);
    ASSERT_FALSE(rows.empty());
    ASSERT_TRUE(rows.size() == 1 || page.rows().size() <= bytes);
    ASSERT_EQ(RowsOfPage(page).value(), rows);
  }
}

TEST(InputPageTest, RejectsCorruption) {
  Random random(2);
  int malformed = 0;
  for (int round = 0; round < 5'000; ++round) {
    PageRows rows;
    InputPage page = FillPage(&random, 300, &rows);
    char& byte = (*page.mutable_rows())[random.Below(page.rows().size())];
    byte = static_cast<char>(byte ^ (1 << round % 8));
    ASSERT_TRUE(absl::IsDataLoss(RowsOfPage(page).status()));
    // With a matching checksum, the parser sees the bytes.
    page.set_crc32c(Crc32c(page.rows()));
    malformed += absl::IsDataLoss(RowsOfPage(page).status()) ? 1 : 0;
  }
  EXPECT_GT(malformed, 0);
}

}  // namespace
}  // namespace kvd::jobs
