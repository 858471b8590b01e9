// table: lists and describes tables, and sets the types of their columns.
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/common/views.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/job_text.h"
#include "client/kvctl/transfer/transfer_commands.h"
#include "client/kvctl/transfer/transfer_progress.h"
#include "client/lib/collection/collection_keys.h"
#include "client/lib/connection/caller.h"
#include "client/tools/tables/type_scan.h"
#include "client/tools/types/cell_rules.h"
#include "client/tools/types/declarations.h"
#include "client/tools/types/table_names.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::kvctl {
namespace {

struct TableArgs {
  std::string name;
  std::vector<std::string> types;
  tables::TypeScanOptions scan;
};

// The columns that SQL sees.
std::vector<ColumnType> VisibleColumns(const TableDescriptor& table) {
  if (!table.types.empty()) return table.types;
  if (table.layout.format == "json") return {{"value", "jsonb"}};
  std::vector<ColumnType> columns;
  if (table.layout.format != "csv" && table.layout.format != "text") return columns;
  columns.reserve(table.layout.columns.size());
  for (const std::string& name : table.layout.columns) columns.push_back({name, "text"});
  return columns;
}

const char* OriginOfType(const TableDescriptor& table, const ColumnType& column) {
  if (table.types.empty()) return "default";
  if (column.declared) return "declared";
  return column.empty ? "empty" : "inferred";
}

std::string ViewJson(const View& view) {
  return absl::StrCat(", \"view\": {\"job_id\": \"", view.job_id(), "\", ",
                      JsonNumber("current", view.current()), ", \"age_ms\": ", view.age_ms(),
                      ", \"warning\": ", JsonText(view.warning()), "}");
}

// `view` may be null.
std::string TableJson(const std::string& prefix, const TableDescriptor& table,
                      const View* view = nullptr) {
  std::vector<std::string> columns;
  for (const ColumnType& column : VisibleColumns(table)) {
    columns.push_back(absl::StrCat("{\"name\": ", JsonText(column.name),
                                   ", \"type\": ", JsonText(column.type), ", \"origin\": \"",
                                   OriginOfType(table, column), "\"}"));
  }
  bool csv = table.layout.format == "csv";
  return absl::StrCat(
      "{\"name\": ", JsonText(tables::SqlNameOfPrefix(prefix)), ", ", JsonBytes("prefix", prefix),
      ", \"format\": ", JsonText(table.layout.format),
      csv ? ", \"delimiter\": " + JsonText(std::string(1, table.layout.delimiter)) : "",
      table.rules.empty() ? ""
                          : ", \"import_options\": " + JsonText(tables::DescribeRules(table.rules)),
      ", \"incomplete\": ", JsonTextArray({table.pending.begin(), table.pending.end()}),
      ", \"columns\": [", absl::StrJoin(columns, ", "), "]", view != nullptr ? ViewJson(*view) : "",
      "}");
}

void PrintTable(const Context& context, const std::string& prefix, const TableDescriptor& table,
                const View* view = nullptr) {
  if (context.json()) {
    std::cout << TableJson(prefix, table, view) << "\n";
    return;
  }
  std::vector<std::pair<std::string, std::string>> fields = {
      {"name", Escape(tables::SqlNameOfPrefix(prefix))},
      {"prefix", Escape(prefix)},
      {"format", Escape(table.layout.format)}};
  if (!table.rules.empty())
    fields.emplace_back("import options", tables::DescribeRules(table.rules));
  for (const std::string& operation : table.pending)
    fields.emplace_back("incomplete", Escape(operation));
  if (view != nullptr) {
    fields.emplace_back("view of job", absl::StrCat(view->job_id()));
    fields.emplace_back("age", view->current() == 0 ? "unknown" : DurationText(view->age_ms()));
  }
  std::vector<std::vector<std::string>> rows = {{"COLUMN", "TYPE", "ORIGIN"}};
  for (const ColumnType& column : VisibleColumns(table))
    rows.push_back({Escape(column.name), Escape(column.type), OriginOfType(table, column)});
  std::cout << Record(fields) << "\n" << Table(rows);
}

// The tables of which the user may read some rows with this prefix.
TableCatalog ReadableTables(Context& context, const std::string& start) {
  client::AnyStore stores = context.stores();
  v1::GetCallerResponse caller = OrFail(client::CallerOf(&stores));
  if (caller.admin()) caller.add_readable();
  TableCatalog catalog;
  bool permitted = start.empty();
  for (const v1::KeyRange& readable : caller.readable()) {
    KeyRange keys{readable.start(), readable.end()};
    keys = keys.Contains(DescriptorKeys(PrefixRange(start)))
               ? PrefixRange(start)
               : keys.Intersection(PrefixRange(start));
    if (keys.Empty()) continue;
    permitted = true;
    catalog.merge(OrFail(tables::ReadCatalog(OrFail(context.client()), keys)));
  }
  if (permitted) return catalog;
  throw Failure{absl::PermissionDeniedError(absl::StrCat(
      "user ", caller.user(), " has no read permission under the prefix ", Printable(start)))};
}

void ListTables(Context& context, const std::string& argument) {
  std::string start = OrFail(context.Bytes(argument));
  std::vector<std::vector<std::string>> rows = {{"NAME", "PREFIX", "FORMAT", "COLUMNS", "STATE"}};
  std::vector<std::string> objects;
  for (const auto& [prefix, table] : ReadableTables(context, start)) {
    if (!prefix.starts_with(start)) continue;
    objects.push_back(TableJson(prefix, table));
    const char* typed = table.types.empty() ? "untyped" : "typed";
    rows.push_back({Escape(tables::SqlNameOfPrefix(prefix)), Escape(prefix),
                    Escape(table.layout.format), absl::StrCat(VisibleColumns(table).size()),
                    table.pending.empty() ? typed : "incomplete"});
  }
  std::cout << (context.json() ? "{\"tables\": [" + absl::StrJoin(objects, ", ") + "]}\n"
                               : Table(rows));
}

// The meaning in SQL has priority, unless only another reading has a descriptor.
std::string PrefixOfTable(Context& context, const std::string& name) {
  if (context.hex) return OrFail(context.Bytes(name));
  std::string in_sql = tables::PrefixOfSqlName(name).value_or(name);
  if (collection::Keys keys(in_sql); in_sql.ends_with('/') && keys.CheckName().ok()) {
    auto definition = OrFail(context.client())->Get(keys.definition());
    if (!absl::IsPermissionDenied(definition.status()) && OrFail(std::move(definition)))
      return keys.records().start;
  }
  for (const std::string& prefix : {in_sql, name, name + "/"}) {
    auto table = tables::ReadDescriptor(OrFail(context.client()), prefix);
    if (!absl::IsPermissionDenied(table.status()) && OrFail(std::move(table))) return prefix;
  }
  return in_sql;
}

void ShowTable(Context& context, const std::string& name) {
  std::string prefix = PrefixOfTable(context, name);
  Client* client = OrFail(context.client());
  OrFail(tables::ReadDescriptor(client, prefix).status());
  TableCatalog catalog = OrFail(tables::ReadCatalog(client, PrefixRange(prefix)));
  const auto* table = FindTable(catalog, prefix);
  if (table == nullptr) {
    throw Failure{absl::NotFoundError(absl::StrCat("the prefix ", Printable(prefix),
                                                   " is not a table; see kvctl table list")),
                  kNothing};
  }
  OrFail(CheckValid({{}, true, table->first, table->second}));
  std::vector<View> views = ListViews(context, PrefixRange(prefix));
  std::erase_if(views, [&](const View& view) {
    return view.dropped() != 0 || !table->first.starts_with(view.prefix());
  });
  PrintTable(context, table->first, table->second, views.empty() ? nullptr : views.data());
  std::cout.flush();
  WarnOfStaleViews(views);
}

void ChangeTypes(Context& context, const TableArgs& args) {
  tables::TypeScanOptions options = args.scan;
  options.declarations = OrFail(tables::ParseDeclarations(args.types));
  options.infers = args.types.empty();
  options.prefix = PrefixOfTable(context, args.name);
  TransferProgress progress("scanned", 0);
  options.progress = [&progress](uint64_t rows, uint64_t bytes) {
    if (rows % 256 == 0) progress.Show(rows, bytes);
  };
  auto scanned = tables::ScanTypes(OrFail(context.client()), options);
  progress.Clear();
  tables::TypeScanResult result = OrFail(std::move(scanned));
  for (const std::string& note : result.notes) std::cerr << note << "\n";
  PrintTable(context, options.prefix, result.table);
}

}  // namespace

void AddTableCommands(CLI::App& app, Context& context) {
  auto args = std::make_shared<TableArgs>();
  CLI::App* group = app.add_subcommand("table", "List tables, and show or set their column types");
  group->require_subcommand(1);
  auto add = [&](const char* name, const char* help) {
    CLI::App* command = group->add_subcommand(name, help);
    command->add_option("name", args->name, "The table's name in SQL, or its prefix")->required();
    return command;
  };
  CLI::App* list = group->add_subcommand("list", "List the tables that the user may read");
  list->add_option("prefix", args->name, "Only tables whose prefix starts with this");
  list->callback([&context, args] { ListTables(context, args->name); });
  add("show", "Show a table's format, columns and types")->callback([&context, args] {
    ShowTable(context, args->name);
  });
  CLI::App* set = add("set-type", "Declare the types of columns, after checking all rows");
  set->add_option("types", args->types, "Such as price=numeric or zip=text")
      ->required()
      ->type_name("COLUMN=TYPE");
  set->add_flag("--force", args->scan.forces, "Declare the types even if some rows do not fit");
  set->callback([&context, args] { ChangeTypes(context, *args); });
  CLI::App* infer = add("infer", "Infer the types of a table's columns from all its rows");
  infer->add_flag("--reset", args->scan.resets, "Also replace the declared types");
  infer->callback([&context, args] { ChangeTypes(context, *args); });
}

}  // namespace kvd::kvctl
