// The permissions that the operations on locks, queues and collections need: those on the keys that
// a client would read and write itself. Pure.
#pragma once

#include <string>

#include "kvd/v1/kv.pb.h"
#include "server/auth/need.h"

namespace kvd::acl {

void Add(const v1::AcquireRequest& request, Need* need);
void Add(const v1::ReleaseRequest& request, Need* need);
void Add(const v1::GetLeaderRequest& request, Need* need);
void Add(const v1::PushRequest& request, Need* need);
void Add(const v1::TakeRequest& request, Need* need);
void Add(const v1::FinishRequest& request, Need* need);
void Add(const v1::CancelItemRequest& request, Need* need);
void Add(const v1::GetQueueRequest& request, Need* need);
void Add(const v1::WriteRecordRequest& request, Need* need);
void Add(const v1::FindRecordsRequest& request, Need* need);
void Add(const v1::GetCollectionRequest& request, Need* need);
void Add(const v1::ChangeIndexRequest& request, Need* need);
void Add(const v1::VerifyCollectionRequest& request, Need* need);
void Add(const v1::ClearCollectionRequest& request, Need* need);

// The need of moving an item to the dead-letter queue, which arises only for some items.
Need DeadLetterNeed(const std::string& queue, const v1::RetryOptions& retry);
// The need of ChangeIndex, unless the index already is as requested.
Need IndexChangeNeed(const std::string& collection);

}  // namespace kvd::acl
