#include "client/tools/backup/directory/data_checker.h"

#include <utility>

#include "proto/archive/segment_writer.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::backup {

absl::Status DataChecker::CheckSegment(const Link& link, const Segment& segment,
                                       const Times& earlier) {
  for (int i = 0; i < segment.bytes_size(); ++i, ++progress_) {
    const std::string name = DataFolder(link.chain) + ObjectName(segment, i);
    if (!IsArchiveName(name) || i >= segment.crc32c_size())
      return absl::DataLossError(link.path + " is malformed");
    const std::string path = link.archive.objects->PathOf(name);
    std::error_code error;
    const auto modified = std::filesystem::last_write_time(path, error);
    if (auto known = earlier.find(path);
        error || known == earlier.end() || known->second != modified) {
      absl::StatusOr<std::string> bytes = ReadObject(link.archive.objects.get(), name);
      if (!bytes.ok()) return absl::DataLossError(bytes.status().message());
      if (bytes->size() != segment.bytes(i) || Crc32c(*bytes) != segment.crc32c(i))
        return absl::DataLossError(path + " does not match the checksum in its manifest");
    }
    passed_[path] = modified;
  }
  return absl::OkStatus();
}

absl::Status DataChecker::Check(const std::vector<Link>& links) {
  const Times earlier = std::exchange(passed_, {});
  for (const Link& link : links) {
    for (const Segment& segment : link.manifest.segments()) {
      if (absl::Status intact = CheckSegment(link, segment, earlier); !intact.ok()) return intact;
    }
  }
  return absl::OkStatus();
}

}  // namespace kvd::backup
