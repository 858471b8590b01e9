// What kvctl needs to know of a scanned row beyond kvd::Value, whose layout is released.
#pragma once

#include "kvd/client.h"

namespace kvd::client {

// The scanners of this library.
class LeaseAwareScanner : public Scanner {
 public:
  // Whether the current row is deleted when a lease ends.
  virtual bool leased() const = 0;
};

// Whether the scanner's current row has a lease; false if the scanner does not know.
inline bool IsLeased(const Scanner& scanner) {
  const auto* aware = dynamic_cast<const LeaseAwareScanner*>(&scanner);
  return aware != nullptr && aware->leased();
}

}  // namespace kvd::client
