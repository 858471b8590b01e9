// Reading files and directories without exceptions: std::istreambuf_iterator and a for loop over
// std::filesystem::directory_iterator throw where the disk can't be read, and nobody catches that.
#pragma once

#include <cstdint>
#include <filesystem>
#include <istream>
#include <string>
#include <system_error>
#include <vector>

namespace kvd {

// What is left in the stream. If not all of it could be read, in.bad(), and errno tells why.
inline std::string ReadAll(std::istream& in) {
  std::string text;
  char piece[16 << 10];
  do {
    in.read(piece, sizeof piece);
    text.append(piece, static_cast<size_t>(in.gcount()));
  } while (in);
  return text;
}

// The directory's entries, in no order; those before the error if there is one.
inline std::vector<std::filesystem::directory_entry> ListDirectory(const std::string& path,
                                                                   std::error_code& error) {
  std::vector<std::filesystem::directory_entry> entries;
  for (std::filesystem::directory_iterator it(path, error), end; !error && it != end;
       it.increment(error)) {
    entries.push_back(*it);
  }
  return entries;
}

// The total size of the regular files in the directory.
inline uint64_t DirectoryBytes(const std::string& path) {
  uint64_t bytes = 0;
  std::error_code error;
  for (const auto& entry : ListDirectory(path, error)) {
    // A file that is deleted meanwhile does not count.
    std::error_code gone;
    uint64_t size = entry.is_regular_file(gone) ? entry.file_size(gone) : 0;
    if (!gone) bytes += size;
  }
  return bytes;
}

}  // namespace kvd
