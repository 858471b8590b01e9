// The stored and logged forms of writes over several groups. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proto/foundation/encoding/codec.h"
#include "server/group/state/transaction_step.h"
#include "server/group/state/transaction_table.h"

namespace kvd::shard {

// In a command of the group's log.
void EncodeTransactionStep(Writer& w, const TransactionStep& step);
// False if malformed.
bool DecodeTransactionStep(Reader& r, TransactionStep* step);

// Of all operations of a write: in the outcome on its primary's version too.
void EncodeResults(Writer& w, const std::vector<OperationResult>& results);
std::vector<OperationResult> DecodeResults(Reader& r);

// What steps answer.
std::string Encode(const TransactionVote& vote);
std::optional<TransactionVote> DecodeTransactionVote(std::string_view bytes);
std::string Encode(const TransactionFate& fate);
std::optional<TransactionFate> DecodeTransactionFate(std::string_view bytes);

// In the group's meta space.
std::string Encode(const PreparedPart& part);
std::optional<PreparedPart> DecodePreparedPart(std::string_view bytes);
std::string Encode(const TransactionDecision& decision);
std::optional<TransactionDecision> DecodeTransactionDecision(std::string_view bytes);

}  // namespace kvd::shard
