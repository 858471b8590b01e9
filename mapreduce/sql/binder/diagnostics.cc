#include "mapreduce/sql/binder/diagnostics.h"

#include <algorithm>
#include <array>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

struct Unsupported {
  std::string_view kind;
  std::string_view feature;
  std::string_view hint = {};
};

constexpr std::string_view kReadOnly = "queries only read; change rows with puts or an import";

constexpr auto kUnsupported = std::to_array<Unsupported>({
    {"A_ArrayExpr", "ARRAY", "use IN (...) or a JSON array"},
    {"RowExpr", "a row constructor outside a comparison"},
    {"CollateClause", "COLLATE", "text is ordered by its bytes"},
    {"NamedArgExpr", "a named argument"},
    {"RangeTableSample", "TABLESAMPLE"},
    {"RangeTableFunc", "XMLTABLE"},
    {"XmlExpr", "XML"},
    {"XmlSerialize", "XML"},
    {"SetToDefault", "DEFAULT"},
    {"InsertStmt", "INSERT", kReadOnly},
    {"UpdateStmt", "UPDATE", kReadOnly},
    {"DeleteStmt", "DELETE", kReadOnly},
    {"MergeStmt", "MERGE", kReadOnly},
    {"CopyStmt", "COPY", "use kvctl import or kvctl export"},
    {"CreateStmt", "CREATE TABLE without AS", "kvctl import creates a table"},
    {"ViewStmt", "CREATE VIEW", "use WITH or CREATE MATERIALIZED VIEW"},
    {"IndexStmt", "CREATE INDEX"},
    {"DropStmt", "this DROP", "only tables and materialized views exist"},
    {"TruncateStmt", "TRUNCATE", "delete the table's prefix"},
    {"RefreshMatViewStmt", "REFRESH", "a materialized view is updated continuously"},
    {"VariableSetStmt", "SET", "the time zone is an option of the query"},
    {"VariableShowStmt", "SHOW", "kvctl table list shows the tables"},
    {"TransactionStmt", "transaction control", "a query reads at one timestamp"},
});

// AlterTableStmt becomes ALTER TABLE.
std::string KindInWords(std::string_view kind) {
  if (kind.ends_with("Stmt")) kind.remove_suffix(4);
  std::string words;
  for (char c : kind) {
    if (absl::ascii_isupper(c) && !words.empty()) words += ' ';
    words += absl::ascii_toupper(c);
  }
  return words;
}

}  // namespace

ExpressionPtr Diagnostics::Fail(const Syntax& at, std::string_view message) {
  if (!failed()) {
    int location = at.Location();
    bool is_statement = at.kind.ends_with("Stmt") && at.field == "stmt";
    if (location < 0 || is_statement)
      location = static_cast<int>(text_.find_first_not_of(" \t\r\n"));
    status_ = ErrorAt(text_, location, message);
  }
  return MakeConstant(Type::kUnknown, {});
}

ExpressionPtr Diagnostics::Refuse(const Syntax& at, std::string_view feature,
                                  std::string_view hint) {
  return Fail(at, absl::StrCat(ToAbsl(feature), " is not supported", hint.empty() ? "" : ": ",
                               ToAbsl(hint)));
}

ExpressionPtr Diagnostics::RefuseNode(const Syntax& node) {
  const auto* known = std::find_if(kUnsupported.begin(), kUnsupported.end(),
                                   [&](const Unsupported& item) { return item.kind == node.kind; });
  if (known == kUnsupported.end()) return Refuse(node, KindInWords(node.kind));
  return Refuse(node, known->feature, known->hint);
}

}  // namespace kvd::sql
