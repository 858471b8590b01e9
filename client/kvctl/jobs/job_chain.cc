// The jobs in the file of --file.
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/kvctl/jobs/job_options.h"
#include "client/kvctl/jobs/job_tables.h"
#include "client/kvctl/text/job_spec.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/base/status_message.h"

namespace kvd::kvctl {
namespace {

// Each begins with empty lines in place of those before it, so that errors name the file's lines.
std::vector<std::string> PartsOfChain(const std::string& text) {
  std::vector<std::string> parts(1);
  size_t lines = 0;
  for (absl::string_view line : absl::StrSplit(text, '\n')) {
    if (lines++ > 0) parts.back() += '\n';
    if (absl::StripAsciiWhitespace(line) != "---") {
      absl::StrAppend(&parts.back(), line);
    } else if (!absl::StripAsciiWhitespace(parts.back()).empty()) {
      parts.emplace_back(lines - 1, '\n');
    }
  }
  if (parts.size() > 1 && absl::StripAsciiWhitespace(parts.back()).empty()) parts.pop_back();
  return parts;
}

}  // namespace

absl::StatusOr<std::string> ReadWhole(const std::string& path) {
  if (path == "-") return ReadAll(std::cin);
  std::error_code error;
  if (std::filesystem::is_directory(path, error))
    return absl::InvalidArgumentError(path + " cannot be read: it is a directory");
  std::ifstream in(path, std::ios::binary);
  std::string text = ReadAll(in);
  if (in.is_open() && !in.bad()) return text;
  return absl::InvalidArgumentError(path + " cannot be read: " + std::strerror(errno));
}

std::vector<v1::JobSpec> JobOptions::Chain(const Context& context) const {
  if (file_.empty()) return {WithOptions(context, {})};
  // Scripts are looked for beside the spec.
  std::filesystem::path folder = std::filesystem::path(file_).parent_path();
  auto read = [&](const std::string& path) { return ReadWhole((folder / path).string()); };
  std::vector<std::string> parts = PartsOfChain(OrFail(ReadWhole(file_)));
  std::vector<v1::JobSpec> chain;
  for (const std::string& part : parts) {
    auto spec = ParseSpec(part, read);
    if (!spec.ok()) throw Failure{WithPrefix(spec.status(), file_, ": ")};
    JobOptions own = *this;
    if (!chain.empty()) {
      own.inputs_.clear();
      own.timestamp_.reset();
      const std::string& before = chain.back().output().prefix();
      if (spec->inputs().empty() && !before.empty()) spec->add_inputs()->set_prefix(before);
    }
    if (&part != &parts.back()) {
      own.output_.clear();
      own.merge_ = own.replace_ = false;
    }
    chain.push_back(own.WithOptions(context, *std::move(spec)));
  }
  return chain;
}

v1::JobSpec JobOptions::Spec(Context& context) const {
  std::vector<v1::JobSpec> chain = Chain(context);
  if (chain.size() > 1)
    throw Failure{absl::InvalidArgumentError(
        file_ + " contains a chain of jobs, which only job run accepts")};
  AddLayouts(context, &chain[0]);
  return chain[0];
}

}  // namespace kvd::kvctl
