// An iterator that omits the versions of an interval of time, except the saved ones.
#pragma once

#include <memory>

#include "server/storage/engine/engine.h"
#include "server/storage/mvcc/time_interval.h"

namespace kvd::storage {

bool IsHidden(std::string_view engine_key, const TimeInterval& hidden);
bool IsHidden(const Iterator& at, const TimeInterval& hidden);
std::unique_ptr<Iterator> NewHidingIterator(std::unique_ptr<Iterator> base,
                                            const TimeInterval& hidden);

}  // namespace kvd::storage
