// The demo's sample data. Generated, and the same in every run. Pure.
#pragma once

#include <string>

namespace kvd::demo {

// CSV with the columns order, date, shop, product, quantity and amount: 5,000 rows.
std::string SalesTable();
// 1,000 lines of simple English sentences.
std::string Reviews();

}  // namespace kvd::demo
