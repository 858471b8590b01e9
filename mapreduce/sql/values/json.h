// Access to the parts of JSON texts. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/sql/values/context.h"

namespace kvd::sql {

class JsonFieldObserver {
 public:
  virtual ~JsonFieldObserver() = default;
  // A wanted field that is not null, with the text that it is parsed from.
  virtual void OnField(size_t index, std::string_view text, bool is_string) = 0;
  virtual void OnOtherField(std::string_view name) = 0;
};

// Reads the top-level fields `names` of an object, which need not be normalised, as values of
// `types`. A field that is missing or null is NULL. A string is parsed from its contents, and
// another value from its JSON text; for jsonb, every value is parsed from its JSON text. Fails the
// context, naming the field, if the text is not a valid object or a field does not fit its type.
void ReadJsonFields(std::string_view text, std::span<const std::string> names,
                    std::span<const Type> types, Context& context, Value* out,
                    JsonFieldObserver* observer = nullptr);

// The elements of a jsonb array, as jsonb, or as text like the operator ->>. Fails the context if
// `array` is not an array. The results may point into `array`.
std::vector<Value> JsonElements(const Value& array, bool as_text, Context& context);

}  // namespace kvd::sql
