// Specs of jobs from text: from files, and from what is on the command line. Pure functions.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvd/v1/jobs.pb.h"

namespace kvd::kvctl {

// Text on the command line as bytes: with --hex it is hexadecimal.
using BytesOf = std::function<absl::StatusOr<std::string>(const std::string&)>;
// A file's content.
using FileReader = std::function<absl::StatusOr<std::string>(const std::string& path)>;

// JSON if it begins with a brace (see message_json.h), else Protobuf's text format. Where a script
// is "@PATH", the file takes its place: no Lua begins so. Errors have line and column, or the
// field.
absl::StatusOr<v1::JobSpec> ParseSpec(const std::string& text, const FileReader& read);

// prefix:P or range:A..B
absl::StatusOr<v1::JobInput> ParseInput(const std::string& text, const BytesOf& bytes);
// prefix:P, inline, json or csv
absl::StatusOr<v1::JobOutput> ParseOutput(const std::string& text, bool merge,
                                          const BytesOf& bytes);
// builtin:NAME, lua:FILE or native:NAME, into `code`, whose parameters stay.
absl::Status ParseCode(const std::string& text, const FileReader& read, v1::Code* code);
// Uses all job functions that a Python file defines.
absl::Status SetPythonFile(const std::string& path, const FileReader& read, v1::JobSpec* spec);
// INVALID_ARGUMENT naming the flag, if the text is not UTF-8, as names must be.
absl::Status CheckUtf8(const std::string& flag, const std::string& text);
// NAME=VALUE, for all of the job's code.
absl::Status ParseParameter(const std::string& text, v1::JobSpec* spec);

// What a job without a name and a recipe is called: after what maps. `file`: of its script, if
// known.
std::string DefaultName(const v1::JobSpec& spec, const std::string& file);

}  // namespace kvd::kvctl
