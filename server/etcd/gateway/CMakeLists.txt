# etcd's API as JSON over HTTP/1.1.
find_library(KVD_HTTP_PARSER http_parser REQUIRED)
kvd_library(kvd_etcd_gateway
  SRCS call_bridge.cc connection.cc connection_calls.cc gateway.cc http_reader.cc json.cc responses.cc routes.cc
  HDRS call_bridge.h connection.h gateway.h http_reader.h json.h responses.h routes.h
  DEPS kvd_etcd_api kvd_runtime absl::statusor
  PRIVATE_DEPS kvd_etcd_proto kvd_services ${KVD_HTTP_PARSER})
target_compile_options(kvd_etcd_gateway PRIVATE ${KVD_BUILD_FAST})
