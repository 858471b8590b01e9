#include "client/kvctl/text/job_spec.h"

#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/stubs/common.h>
#include <google/protobuf/text_format.h>

#include <filesystem>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/kvctl/text/message_json.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "re2/re2.h"

namespace kvd::kvctl {
namespace {

// The first one; both numbers from 1.
class FirstError : public google::protobuf::io::ErrorCollector {
 public:
#if GOOGLE_PROTOBUF_VERSION >= 4022000
  void RecordError(int line, int column, absl::string_view message) override {
#else
  void AddError(int line, int column, const std::string& message) override {
#endif
    if (status.ok()) {
      status = absl::InvalidArgumentError(
          absl::StrCat("line ", line + 1, ", column ", column + 1, ": ", message));
    }
  }
  absl::Status status;
};

absl::Status ReadTextFormat(const std::string& text, v1::JobSpec* spec) {
  FirstError error;
  google::protobuf::TextFormat::Parser parser;
  parser.RecordErrorsTo(&error);
  if (parser.ParseFromString(text, spec)) return absl::OkStatus();
  return error.status.ok() ? absl::InvalidArgumentError("not a valid job spec") : error.status;
}

absl::Status SetScript(const std::string& path, const FileReader& read, std::string* script) {
  auto source = read(path);
  if (!source.ok()) return source.status();
  if (!IsUtf8(*source)) {
    return absl::InvalidArgumentError(path + " is not valid UTF-8: write such bytes as \"\\xff\"");
  }
  *script = *std::move(source);
  return absl::OkStatus();
}

absl::Status Choices(const std::string& flag, const std::string& text, const char* choices) {
  return absl::InvalidArgumentError(
      absl::StrCat("--", flag, " ", text, ": it must be one of: ", choices));
}

}  // namespace

absl::StatusOr<v1::JobSpec> ParseSpec(const std::string& text, const FileReader& read) {
  v1::JobSpec spec;
  size_t first = text.find_first_not_of(" \t\r\n");
  bool json = first != std::string::npos && text[first] == '{';
  absl::Status status = json ? FromPlainJson(text, &spec) : ReadTextFormat(text, &spec);
  if (!status.ok()) return status;
  auto resolve = [&](bool there, v1::Code* code) {
    if (!there || !status.ok() || !(code->has_lua() || code->has_python())) return;
    std::string* script = code->has_lua() ? code->mutable_lua() : code->mutable_python();
    if (script->starts_with('@')) status = SetScript(script->substr(1), read, script);
  };
  // Those that are not there are not to be made.
  resolve(spec.has_map(), spec.has_map() ? spec.mutable_map() : nullptr);
  resolve(spec.has_combine(), spec.has_combine() ? spec.mutable_combine() : nullptr);
  resolve(spec.has_reduce(), spec.has_reduce() ? spec.mutable_reduce() : nullptr);
  resolve(spec.has_partition(), spec.has_partition() ? spec.mutable_partition() : nullptr);
  if (!status.ok()) return status;
  return spec;
}

absl::StatusOr<v1::JobInput> ParseInput(const std::string& text, const BytesOf& bytes) {
  v1::JobInput input;
  absl::string_view rest = text;
  if (absl::ConsumePrefix(&rest, "prefix:")) {
    auto prefix = bytes(std::string(rest));
    if (!prefix.ok()) return prefix.status();
    input.set_prefix(*std::move(prefix));
    return input;
  }
  bool is_range = absl::ConsumePrefix(&rest, "range:");
  size_t dots = rest.find("..");
  if (!is_range || dots == absl::string_view::npos) {
    return Choices("input", text, "prefix:P, range:START..END");
  }
  if (rest.find("..", dots + 2) != absl::string_view::npos) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--input ", text, ": there is more than one \"..\"; use --hex for keys that contain it"));
  }
  auto start = bytes(std::string(rest.substr(0, dots)));
  auto end = bytes(std::string(rest.substr(dots + 2)));
  if (!start.ok()) return start.status();
  if (!end.ok()) return end.status();
  input.mutable_range()->set_start(*std::move(start));
  input.mutable_range()->set_end(*std::move(end));
  return input;
}

absl::StatusOr<v1::JobOutput> ParseOutput(const std::string& text, bool merge,
                                          const BytesOf& bytes) {
  v1::JobOutput output;
  absl::string_view rest = text;
  if (absl::ConsumePrefix(&rest, "prefix:")) {
    auto prefix = bytes(std::string(rest));
    if (!prefix.ok()) return prefix.status();
    output.set_prefix(*std::move(prefix));
    output.set_kind(merge ? v1::JobOutput::MERGE : v1::JobOutput::REPLACE);
    return output;
  }
  if (merge) return absl::InvalidArgumentError("--merge needs --output prefix:P");
  if (text == "inline") {
    output.set_kind(v1::JobOutput::INLINE);
  } else if (text == "json") {
    output.set_kind(v1::JobOutput::JSON_LINES);
  } else if (text == "csv") {
    output.set_kind(v1::JobOutput::CSV);
  } else {
    return Choices("output", text, "prefix:P, inline, json, csv");
  }
  return output;
}

absl::Status ParseCode(const std::string& text, const FileReader& read, v1::Code* code) {
  absl::string_view rest = text;
  if (absl::ConsumePrefix(&rest, "lua:"))
    return SetScript(std::string(rest), read, code->mutable_lua());
  if (absl::ConsumePrefix(&rest, "python:"))
    return SetScript(std::string(rest), read, code->mutable_python());
  if (absl::ConsumePrefix(&rest, "builtin:")) {
    code->set_builtin(std::string(rest));
  } else if (absl::ConsumePrefix(&rest, "native:")) {
    code->set_native(std::string(rest));
  } else if (absl::ConsumePrefix(&rest, "pipe:")) {
    code->set_pipe(std::string(rest));
  } else {
    return absl::InvalidArgumentError(
        absl::StrCat(text,
                     " is not a valid function: it must be builtin:NAME, lua:FILE, python:FILE, "
                     "native:NAME or pipe:COMMAND"));
  }
  return absl::OkStatus();
}

absl::Status SetPythonFile(const std::string& path, const FileReader& read, v1::JobSpec* spec) {
  std::string source;
  if (absl::Status status = SetScript(path, read, &source); !status.ok()) return status;
  // The same rule as `defines` in kvd.job.
  std::string code = source;
  RE2::GlobalReplace(&code,
                     R"re((?s)#[^\n]*|"{3}(\\.|[^\\])*?"{3}|'{3}(\\.|[^\\])*?'{3}|)re"
                     R"re("(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])*')re",
                     " ");
  auto defines = [&code](const char* name) {
    return RE2::PartialMatch(code, absl::StrCat(R"((?m)^\x{feff}?(def\s+)", name,
                                                R"(\s*\(|(\w+ *= *)*)", name, " *=[^=])"));
  };
  spec->mutable_map()->set_python(source);
  if (defines("combine")) spec->mutable_combine()->set_python(source);
  if (defines("reduce")) spec->mutable_reduce()->set_python(source);
  if (defines("partition")) spec->mutable_partition()->set_python(source);
  return absl::OkStatus();
}

absl::Status CheckUtf8(const std::string& flag, const std::string& text) {
  if (IsUtf8(text)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(flag, " ", Printable(text), " is not valid UTF-8"));
}

absl::Status ParseParameter(const std::string& text, v1::JobSpec* spec) {
  size_t equals = text.find('=');
  if (equals == std::string::npos || equals == 0) {
    return absl::InvalidArgumentError(absl::StrCat("-p ", text, " is not NAME=VALUE"));
  }
  absl::Status status = CheckUtf8("-p", text);
  if (!status.ok()) return status;
  std::string name = text.substr(0, equals);
  (*spec->mutable_parameters())[name] = text.substr(equals + 1);
  // Those that a code has for itself go before the job's.
  if (spec->has_map()) spec->mutable_map()->mutable_parameters()->erase(name);
  if (spec->has_combine()) spec->mutable_combine()->mutable_parameters()->erase(name);
  if (spec->has_reduce()) spec->mutable_reduce()->mutable_parameters()->erase(name);
  if (spec->has_partition()) spec->mutable_partition()->mutable_parameters()->erase(name);
  return absl::OkStatus();
}

std::string DefaultName(const v1::JobSpec& spec, const std::string& file) {
  if (spec.map().has_builtin()) return spec.map().builtin();
  if (spec.map().has_native()) return spec.map().native();
  if (spec.map().has_pipe()) return "pipe";
  std::string stem = std::filesystem::path(file).stem().string();
  return stem.empty() ? "script" : stem;
}

}  // namespace kvd::kvctl
