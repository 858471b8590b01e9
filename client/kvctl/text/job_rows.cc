#include "client/kvctl/text/job_rows.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <iterator>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/sql_rows.h"
#include "client/kvctl/text/table_text.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/encoding/csv.h"
#include "proto/foundation/runtime/durable_file.h"

namespace kvd::kvctl {
namespace {

constexpr char kManifest[] = "manifest.json";
constexpr char kTemporary[] = ".new";

absl::Status SyncFile(const std::string& path) {
  int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return FileError(path);
  absl::Status status = fsync(fd) == 0 ? absl::OkStatus() : FileError(path);
  close(fd);
  return status;
}

}  // namespace

std::string RowText(RowFormat format, std::string_view key, std::string_view value) {
  switch (format) {
    case RowFormat::kText: return absl::StrCat(Escape(key), "\t", Escape(value), "\n");
    case RowFormat::kJson:
      return absl::StrCat("{", JsonBytes("key", key), ", ", JsonBytes("value", value), "}\n");
    case RowFormat::kCsv: return JoinCsv(std::array{key, value}) + "\n";
  }
  return "";
}

ResultDirectory::ResultDirectory(std::string path, RowFormat format, bool verbatim)
    : path_(std::move(path)), format_(format), verbatim_(verbatim) {}

ResultDirectory::~ResultDirectory() {
  // What was not finished is nobody's.
  if (!name_.empty()) unlink((path_ + "/" + name_ + kTemporary).c_str());
}

absl::Status ResultDirectory::Begin(const v1::JobStatus& job) {
  status_ = job;
  columns_ = ResultColumns(job.spec());
  job_ = absl::StrCat("{\"job_id\": \"", job.job_id(), "\", \"submitted\": \"", job.submitted(),
                      "\", \"name\": ", JsonText(job.spec().name()), ", ");
  std::error_code error;
  std::filesystem::create_directories(path_, error);
  if (error) return absl::InvalidArgumentError(path_ + ": " + error.message());
  std::ifstream manifest(path_ + "/" + kManifest, std::ios::binary);
  if (!manifest) return absl::OkStatus();
  std::string there = ReadAll(manifest);
  if (!absl::StartsWith(there, job_)) {
    return absl::FailedPreconditionError(
        absl::StrCat(path_, " contains the result of another job: ", path_, "/", kManifest));
  }
  // Until all is there again.
  if (unlink((path_ + "/" + kManifest).c_str()) != 0) return FileError(path_ + "/" + kManifest);
  return SyncDirectory(path_);
}

absl::Status ResultDirectory::Add(const v1::FetchResultResponse& page) {
  if (!name_.empty() && page.partition() != partition_) {
    absl::Status status = EndFile();
    if (!status.ok()) return status;
  }
  TableText table{format_, columns_};
  if (name_.empty()) {
    partition_ = page.partition();
    name_ =
        absl::StrFormat("part-%05d.%s", partition_, format_ == RowFormat::kCsv ? "csv" : "jsonl");
    file_.open(path_ + "/" + name_ + kTemporary, std::ios::binary | std::ios::trunc);
    if (!file_) return FileError(path_ + "/" + name_ + kTemporary);
    if (!columns_.empty()) file_ << table.Header();
    if (status_.spec().has_query())
      sql_rows_ = std::make_unique<SqlRowWriter>(status_, format_, verbatim_, &file_);
  }
  for (const auto& row : page.rows()) {
    if (sql_rows_ != nullptr) {
      absl::Status status = sql_rows_->Add(row.value());
      if (!status.ok()) return status;
      continue;
    }
    auto text =
        columns_.empty() ? RowText(format_, row.key(), row.value()) : table.Rows(row.value());
    if (!text.ok()) return text.status();
    file_ << *text;
  }
  file_rows_ += static_cast<uint64_t>(page.rows_size());
  return file_ ? absl::OkStatus() : FileError(path_ + "/" + name_ + kTemporary);
}

absl::Status ResultDirectory::EndFile() {
  std::string path = path_ + "/" + name_;
  if (sql_rows_ != nullptr) sql_rows_->Flush();
  auto bytes = static_cast<uint64_t>(file_.tellp());
  file_.close();
  if (!file_) return FileError(path + kTemporary);
  absl::Status status = SyncFile(path + kTemporary);
  if (!status.ok()) return status;
  if (rename((path + kTemporary).c_str(), path.c_str()) != 0) return FileError(path);
  absl::StrAppend(&files_, files_.empty() ? "" : ", ", "{\"file\": \"", name_,
                  "\", \"partition\": ", partition_, ", \"rows\": ", file_rows_,
                  ", \"bytes\": ", bytes, "}");
  rows_ += file_rows_;
  file_rows_ = 0;
  name_.clear();
  return absl::OkStatus();
}

absl::Status ResultDirectory::Finish() {
  absl::Status status = name_.empty() ? absl::OkStatus() : EndFile();
  if (status.ok()) status = SyncDirectory(path_);
  if (!status.ok()) return status;
  return ReplaceFile(path_, kManifest,
                     absl::StrCat(job_, "\"rows\": ", rows_, ", \"files\": [", files_, "]}\n"));
}

}  // namespace kvd::kvctl
