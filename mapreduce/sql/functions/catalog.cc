#include "mapreduce/sql/functions/catalog.h"

#include "mapreduce/sql/values/order.h"
#include "mapreduce/sql/values/scanner.h"

namespace kvd::sql {
namespace {

// greatest if `sign` is 1, and least if it is -1.
void AddExtreme(FunctionCatalog& catalog, std::string_view name, int sign) {
  using enum Type;
  for (Type type :
       {kText, kBoolean, kBigint, kNumeric, kDouble, kDate, kTimestamp, kTimestampTz, kInterval}) {
    Function& function = catalog.Add(name, {type}, type, nullptr);
    function.strict = false;
    function.variadic = true;
    function.kernel = [type, sign](Call& call) {
      Value best;
      for (const Value& value : call.arguments) {
        if (value.is_null()) continue;
        if (best.is_null() || Compare(type, value, best) * sign > 0) best = value;
      }
      return best;
    };
  }
}

FunctionCatalog BuildFunctionCatalog() {
  FunctionCatalog catalog;
  AddCasts(catalog);
  AddArithmetic(catalog);
  AddMathFunctions(catalog);
  AddNumberFormatting(catalog);
  AddTextFunctions(catalog);
  AddLikeOperators(catalog);
  AddRegexFunctions(catalog);
  AddJsonFunctions(catalog);
  AddJsonConstructors(catalog);
  AddDatetimeArithmetic(catalog);
  AddDatetimeFields(catalog);
  AddDatetimeFormatting(catalog);
  AddDatetimeParsing(catalog);
  AddExtreme(catalog, "greatest", 1);
  AddExtreme(catalog, "least", -1);
  catalog.Add("(mode)", {}, Type::kBoolean, [](Call&) { return Value(); });  // see OrderedAggregate
  return catalog;
}

// Never destroyed: tasks may still run while the process exits.
const FunctionCatalog& BuiltInFunctions() {
  static const auto& catalog = *new FunctionCatalog(BuildFunctionCatalog());
  return catalog;
}

}  // namespace

Function& FunctionCatalog::Add(std::string_view name, std::initializer_list<Type> arguments,
                               Type result, Kernel kernel) {
  std::string key(name);
  return functions_[key].emplace_back(Function{key, arguments, result, kernel});
}

void FunctionCatalog::AddOptional(std::string_view name, std::initializer_list<Type> arguments,
                                  size_t required, Type result, Kernel kernel) {
  for (size_t count = required; count <= arguments.size(); ++count) {
    Add(name, arguments, result, kernel).arguments.resize(count);
  }
}

void FunctionCatalog::AddAlias(std::string_view alias, std::string_view name) {
  for (Function function : Find(name)) {
    function.name = alias;
    functions_[std::string(alias)].push_back(std::move(function));
  }
}

std::span<const Function> FunctionCatalog::Find(std::string_view name) const {
  auto found = functions_.find(name);
  if (found == functions_.end()) return {};
  return found->second;
}

const Function* FindCast(Type from, Type to) {
  for (const Function& cast : FindFunctions(kCastName)) {
    if (cast.arguments[0] == from && cast.result == to) return &cast;
  }
  return nullptr;
}

std::span<const Function> FindFunctions(std::string_view name) {
  return BuiltInFunctions().Find(name);
}

Value FailTooComplex(std::string_view operation, Context& context) {
  return context.Fail(std::string(operation) + " is too complex: one row needs more than " +
                      std::to_string(kComparedBytesMax) + " byte comparisons");
}

Value TextResult(std::string_view text, Context& context) {
  return CheckTextBytes(text.size(), context) ? context.arena.Copy(text) : Value();
}

}  // namespace kvd::sql
