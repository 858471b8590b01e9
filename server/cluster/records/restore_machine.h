// The restores in the controller's group. From cluster version 19.
#pragma once

#include "kvd/internal/v1/restore.pb.h"
#include "server/cluster/records/message_machine.h"

namespace kvd::node {

using RestoreRecord = internal::v1::RestoreRecord;

class RestoreMachine : public MessageMachine<internal::v1::RestoreList, 'r'> {};

}  // namespace kvd::node
