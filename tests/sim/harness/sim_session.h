// What clients of a simulated cluster are set to.
#pragma once

#include "client/lib/session/session.h"
#include "tests/sim/harness/sim_network.h"

namespace kvd::sim {

inline constexpr Duration kCallDeadline = milliseconds(4000);

inline client::SessionOptions SessionOptionsFor(int stores) {
  client::SessionOptions session;
  for (int i = 1; i <= stores; ++i) session.addresses.push_back(AddressOf(static_cast<Node>(i)));
  session.attempt_timeout = milliseconds(600);
  return session;
}

}  // namespace kvd::sim
