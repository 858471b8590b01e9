// Compiles and runs queries in one process, over tables in memory. Each line of standard input is a
// JSON request, and gets one line of JSON as its response:
//
//   {"table": PREFIX, "format": "csv", "columns": [...], "types": [...], "rows": [VALUE, ...]}
//   {"sql": TEXT, "parameters": [...], "time_zone": "UTC", "splits": 1, "claimed_bytes": 0,
//    "memory_bytes": 67108864, "bad_records": 0, "cluster_version": 22, "optimises": true}
//
// The response to a query has "columns", "types", "rows" and "skipped", or else "error". The
// planner takes each scan to have at least `claimed_bytes`.
#include <unistd.h>

#include <filesystem>
#include <iostream>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/shuffle_file.h"
#include "mapreduce/dataflow/merge.h"
#include "mapreduce/sql/compiler.h"
#include "mapreduce/sql/executor/task.h"

namespace kvd::sql {
namespace {

using Json = nlohmann::json;
using Records = std::vector<mapreduce::Record>;

Json ParseResultRow(std::string_view text) {
  Json row = Json::array();
  for (size_t at = 0; at <= text.size(); ++at) {
    std::string field;
    bool quoted = at < text.size() && text[at] == '"', open = false;
    for (; at < text.size() && (open || text[at] != ','); ++at) {
      if (text[at] != '"' || (!open && at > 0 && text[at - 1] == '"')) field += text[at];
      open ^= text[at] == '"';
    }
    row.push_back(field.empty() && !quoted ? Json() : Json(field));
  }
  return row;
}

class LocalDatabase {
 public:
  explicit LocalDatabase(std::string directory) : directory_(std::move(directory)) {}

  void SetTable(const Json& request) {
    std::string prefix = request["table"];
    rows_.erase(rows_.lower_bound(prefix), rows_.lower_bound(PrefixEnd(prefix)));
    size_t number = 0;
    for (const Json& row : request["rows"])
      rows_[absl::StrCat(prefix, absl::Dec(++number, absl::kZeroPad10))] = row;
    std::string format = request.value("format", "csv");
    auto names = request.value("columns", std::vector<std::string>());
    auto types = request.value("types", std::vector<std::string>());
    TableDescriptor& descriptor = catalog_[prefix] = {{format, ',', names}};
    if (format == "json") descriptor.layout.columns.clear();
    for (size_t i = 0; i < types.size(); ++i) descriptor.types.push_back({names.at(i), types[i]});
    if (format.empty()) catalog_.erase(prefix);
  }

  absl::StatusOr<Json> Query(const Json& request) {
    jobs::Query query{request["sql"], request.value("time_zone", "")};
    for (const Json& parameter : request.value("parameters", Json::array())) {
      query.parameters.emplace_back();
      if (!parameter.is_null()) query.parameters.back() = parameter.get<std::string>();
    }
    auto statement = Analyze(query);
    if (!statement.ok()) return statement.status();
    bad_records_ = request.value("bad_records", uint64_t{0});
    Environment environment = EnvironmentOf(*statement);
    environment.skips_records = bad_records_ != 0;
    environment.cluster_version = request.value("cluster_version", kProgramClusterVersion);
    environment.optimises = request.value("optimises", true);
    auto bound = BoundQuery::Bind(query, environment);
    if (!bound.ok()) return bound.status();
    std::vector<ScanSize> sizes;
    for (const KeyRange& range : (*bound)->scans()) {
      uint64_t bytes = 0;
      for (const mapreduce::Record& row : Read(range)) bytes += row.key.size() + row.value.size();
      sizes.push_back({std::max(bytes, request.value("claimed_bytes", uint64_t{0})),
                       request.value("splits", 1U)});
    }
    memory_bytes_ = request.value("memory_bytes", uint64_t{64} << 20);
    auto compiled = (*bound)->Compile(sizes, {}, memory_bytes_);
    if (!compiled.ok()) return compiled.status();
    if (!statement->explain) return Run(compiled->graph);
    Json response = {{"columns", {"QUERY PLAN"}}, {"types", {"text"}}};
    for (const std::string& line : compiled->explanation) response["rows"].push_back({line});
    return response;
  }

 private:
  Records Read(const KeyRange& range) const {
    Records records;
    for (auto it = rows_.lower_bound(range.start); it != rows_.end() && range.Contains(it->first);
         ++it)
      records.push_back({it->first, it->second});
    return records;
  }

  Environment EnvironmentOf(const Statement& statement) const {
    constexpr int64_t kNow = 1'900'000'000'000'000;
    Environment environment{.now = kNow};
    for (const std::string& prefix : statement.inputs) {
      for (TablePart& part : SplitByTable(catalog_, PrefixRange(prefix))) {
        part.has_rows = !Read(part.range).empty();
        environment.parts.push_back(std::move(part));
      }
    }
    return environment;
  }

  std::string PathOf(uint32_t stage, uint32_t task) const {
    return absl::StrCat(directory_, "/", stage, "-", task);
  }

  BlockSources Open(const jobs::Graph& graph, uint32_t stage, uint32_t partition) const {
    BlockSources sources;
    for (uint32_t task = 0; task < graph.stages[stage].tasks; ++task) {
      auto file = mapreduce::ShuffleFileReader::Open(PathOf(stage, task)).value();
      if (file->info().partitions.at(partition).records == 0) continue;
      sources.push_back(file->Partition(partition));
    }
    return sources;
  }

  absl::StatusOr<TaskResult> RunOne(const jobs::Graph& graph, uint32_t number, uint32_t task,
                                    std::span<const mapreduce::Record> split) const {
    const jobs::Stage& stage = graph.stages[number];
    TaskOptions options{number, task};
    options.scan = [split](const RecordSink& sink) { return sink(split); };
    options.open = [&](uint32_t input) {
      return Open(graph, input, std::ranges::count(stage.inputs, input) != 0 ? task : 0);
    };
    options.pause = absl::OkStatus;
    options.output = {
        .directory = directory_, .path = PathOf(number, task), .memory_bytes = memory_bytes_};
    for (const jobs::Stage& reader : graph.stages) {
      if (std::ranges::count(reader.inputs, number) != 0) options.output.partitions = reader.tasks;
    }
    options.bad_records = bad_records_;
    return RunTask(graph.program, options);
  }

  absl::StatusOr<Json> Run(const jobs::Graph& graph) const {
    size_t skipped = 0;
    for (uint32_t number = 0; number < graph.stages.size(); ++number) {
      const jobs::Stage& stage = graph.stages[number];
      Records records = stage.scan ? Read(*stage.scan) : Records();
      for (uint32_t task = 0; task < stage.tasks; ++task) {
        size_t begin = records.size() * task / stage.tasks;
        size_t end = records.size() * (task + 1) / stage.tasks;
        auto result = RunOne(graph, number, task, std::span(records).subspan(begin, end - begin));
        if (!result.ok()) return result.status();
        skipped += result->skipped.size();
      }
    }
    Json rows = Json::array();
    for (auto& source : Open(graph, static_cast<uint32_t>(graph.stages.size() - 1), 0)) {
      mapreduce::SourcePairs pairs(std::move(source));
      while (pairs.Next()) rows.push_back(ParseResultRow(pairs.value()));
      if (!pairs.status().ok()) return pairs.status();
    }
    return Json{
        {"columns", graph.columns}, {"types", graph.types}, {"rows", rows}, {"skipped", skipped}};
  }

  const std::string directory_;
  std::map<std::string, std::string> rows_;
  TableCatalog catalog_;
  uint64_t memory_bytes_ = 0;
  uint64_t bad_records_ = 0;
};

}  // namespace
}  // namespace kvd::sql

int main() {
  std::string directory = std::filesystem::temp_directory_path() / "run_sql-XXXXXX";
  if (mkdtemp(directory.data()) == nullptr) return 1;
  kvd::sql::LocalDatabase database(directory);
  for (std::string line; std::getline(std::cin, line);) {
    auto request = nlohmann::json::parse(line);
    auto response = nlohmann::json::object();
    if (request.contains("table")) {
      database.SetTable(request);
    } else if (auto result = database.Query(request); result.ok()) {
      response = *std::move(result);
    } else {
      response["error"] = std::string(result.status().message());
    }
    std::cout << response.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace)
              << std::endl;
  }
  std::filesystem::remove_all(directory);
}
