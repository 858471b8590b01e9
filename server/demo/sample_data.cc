#include "server/demo/sample_data.h"

#include <array>
#include <random>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace kvd::demo {
namespace {

struct Product {
  const char* name;
  uint64_t cents;
};
constexpr std::array kProducts = {Product{"kettle", 3490}, Product{"lamp", 5900},
                                  Product{"chair", 12900}, Product{"mug", 750},
                                  Product{"blanket", 4450}};
constexpr std::array kShops = {"Lisbon", "Nairobi", "Osaka", "Toronto"};

// Unlike the standard's distributions, this gives the same numbers with every library.
template <class Array>
auto PickFrom(const Array& choices, std::minstd_rand& random) {
  return choices[random() % choices.size()];
}

}  // namespace

std::string SalesTable() {
  std::minstd_rand random(1);
  std::string table = "order,date,shop,product,quantity,amount\n";
  constexpr int kOrders = 5'000;
  for (int order = 0; order < kOrders; ++order) {
    const Product product = PickFrom(kProducts, random);
    const char* shop = PickFrom(kShops, random);
    const uint64_t quantity = 1 + random() % 4;
    const uint64_t cents = quantity * product.cents;
    const int day = order * 12 * 28 / kOrders;
    absl::StrAppendFormat(&table, "%d,2025-%02d-%02d,%s,%s,%d,%d.%02d\n", 10'001 + order,
                          1 + day / 28, 1 + day % 28, shop, product.name, quantity, cents / 100,
                          cents % 100);
  }
  return table;
}

std::string Reviews() {
  constexpr std::array kVerbs = {"is", "looks", "feels", "was"};
  constexpr std::array kAdjectives = {"sturdy", "heavy", "elegant", "small", "expensive", "useful"};
  constexpr std::array kEndings = {"and it arrived early", "but the box was torn",
                                   "and I would buy it again", "so I returned it"};
  std::minstd_rand random(2);
  std::string text;
  for (int line = 0; line < 1'000; ++line) {
    absl::StrAppend(&text, "The ", PickFrom(kProducts, random).name);
    absl::StrAppend(&text, " ", PickFrom(kVerbs, random));
    absl::StrAppend(&text, " ", PickFrom(kAdjectives, random));
    absl::StrAppend(&text, ", ", PickFrom(kEndings, random), ".\n");
  }
  return text;
}

}  // namespace kvd::demo
