// Writes an object, with one request or as a multipart upload.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "server/backup/s3/bucket_client.h"

namespace kvd::backup::s3 {

// The size of each part but the last, within the limits of S3.
size_t PartBytes(size_t object_bytes);

// A failed multipart upload is aborted. Its parts remain if the server is unreachable or the store
// is stopping; a lifecycle rule of the bucket can remove them. `conditions` are headers of the
// request that creates the object.
Outcome Upload(BucketClient& client, const std::string& key, std::string_view bytes,
               Settings conditions);

}  // namespace kvd::backup::s3
