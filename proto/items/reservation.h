// Limits of the reservation that protects a starving transaction: see Reservation in kv.proto.
#pragma once

#include <cstdint>

namespace kvd {

// Of a reservation, and of the time for which all reservations together delay one write.
inline constexpr uint32_t kReservationMillisMax = 1000;
// No reservation delays a write with this ID.
inline constexpr uint64_t kOldestReservationId = 1;

}  // namespace kvd
