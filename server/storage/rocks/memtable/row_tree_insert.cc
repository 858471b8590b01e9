// Insertion, by the one writer.
#include <algorithm>
#include <new>
#include <type_traits>

#include "proto/foundation/base/check.h"
#include "proto/foundation/base/prefetch.h"
#include "server/storage/rocks/memtable/row_tree.h"
#include "server/storage/rocks/memtable/row_tree_node.h"

namespace kvd::storage {

using rocksdb::Slice;

template <typename N>
N* RowTree::New() {
  char* bytes = allocate_(sizeof(N));
  if constexpr (std::is_same_v<N, Inner>) {
    return new (bytes) Inner;
  } else {
    return new (bytes) Node(false);
  }
}

// Requires: the node has room, and the row its prefix.
void RowTree::Place(Node& node, uint32_t slot, Row row, Node* child) {
  uint32_t count = node.count.Get();
  KVD_CHECK(count < kSlots && slot <= count);
  auto* inner = node.is_inner ? static_cast<Inner*>(&node) : nullptr;
  for (uint32_t i = count; i > slot; --i) {
    node.digests[i].Set(node.digests[i - 1].Get());
    node.rows[i].Set(node.rows[i - 1].Get());
    if (inner != nullptr) inner->children[i].Set(inner->children[i - 1].Get());
  }
  node.digests[slot].Set(Digest(UserKey(KeyOf(row)), node.prefix_bytes.Get()));
  node.rows[slot].Set(row);
  if (inner != nullptr) inner->children[slot].Set(child);
  node.count.Set(count + 1);
}

// Requires: all of the node's keys begin with so many bytes of the first one's.
void RowTree::SetPrefix(Node& node, uint32_t bytes) {
  for (uint32_t i = 0; i < node.count.Get(); ++i) __builtin_prefetch(node.rows[i].Get());
  std::array<char, kPrefixBytes> prefix = {};
  std::memcpy(prefix.data(), UserKey(KeyOf(node.rows[0].Get())).data(), bytes);
  for (size_t i = 0; i < node.prefix.size(); ++i) {
    uint64_t word;
    std::memcpy(&word, prefix.data() + 8 * i, 8);
    node.prefix[i].Set(word);
  }
  node.prefix_bytes.Set(bytes);
  for (uint32_t i = 0; i < node.count.Get(); ++i) {
    node.digests[i].Set(Digest(UserKey(KeyOf(node.rows[i].Get())), bytes));
  }
}

// Shortens the prefix to what the key has of it.
void RowTree::FitPrefix(Node& node, const Slice& user_key) {
  if (node.count.Get() == 0) return;
  uint32_t bytes = node.prefix_bytes.Get();
  uint32_t shared = SharedBytes(UserKey(KeyOf(node.rows[0].Get())), user_key, bytes);
  if (shared < bytes) SetPrefix(node, shared);
}

// Requires: the row is less than all others.
void RowTree::SetLeast(Inner& inner, Row row) {
  FitPrefix(inner, UserKey(KeyOf(row)));
  inner.digests[0].Set(Digest(UserKey(KeyOf(row)), inner.prefix_bytes.Get()));
  inner.rows[0].Set(row);
}

// Halves the child in this slot; one that grows at its end is left full. Requires: the parent has
// room.
void RowTree::Split(Inner& parent, uint32_t slot, const Target& target) {
  Node& left = *parent.children[slot].Get();
  uint32_t count = left.count.Get();
  for (uint32_t i : {0U, count / 2 - 1, count / 2, count - 1})
    __builtin_prefetch(left.rows[i].Get());
  bool grows = !left.next.Get() && compare_(left.rows[count - 1].Get(), target.key()) < 0;
  uint32_t keep = grows ? count - 1 : count / 2;
  Node& right = left.is_inner ? *static_cast<Node*>(New<Inner>()) : *New<Node>();
  for (uint32_t i = keep; i < count; ++i) {
    right.rows[i - keep].Set(left.rows[i].Get());
    right.digests[i - keep].Set(left.digests[i].Get());
    if (!left.is_inner) continue;
    static_cast<Inner&>(right).children[i - keep].Set(static_cast<Inner&>(left).children[i].Get());
  }
  for (size_t i = 0; i < left.prefix.size(); ++i) right.prefix[i].Set(left.prefix[i].Get());
  right.prefix_bytes.Set(left.prefix_bytes.Get());
  right.count.Set(count - keep);
  left.count.Set(keep);
  if (!left.is_inner) {
    right.next.Set(left.next.Get());
    left.next.Set(&right);
  }
  for (Node* half : {&left, &right}) {
    Slice first = UserKey(KeyOf(half->rows[0].Get()));
    Slice last = UserKey(KeyOf(half->rows[half->count.Get() - 1].Get()));
    uint32_t shared = SharedBytes(first, last, kPrefixBytes);
    // SetPrefix reads all keys, which one more byte in the digests does not repay.
    if (shared > half->prefix_bytes.Get() + 1) SetPrefix(*half, shared);
  }
  Row least = right.rows[0].Get();
  FitPrefix(parent, UserKey(KeyOf(least)));
  Place(parent, slot + 1, least, &right);
}

void RowTree::GrowRoot() {
  Node* old = root_.load(std::memory_order_relaxed);
  auto* root = New<Inner>();
  root->rows[0].Set(old->rows[0].Get());
  root->children[0].Set(old);
  root->count.Set(1);
  auto bytes = static_cast<uint32_t>(UserKey(KeyOf(old->rows[0].Get())).size());
  SetPrefix(*root, std::min(bytes, kPrefixBytes));
  root_.store(root, std::memory_order_release);
}

// Whether the target belongs right behind the last row, in a leaf that has room. Equal user keys
// are left to the search.
bool RowTree::FollowsLast(const Target& target) const {
  uint32_t count = last_leaf_->count.Get();
  if (count == kSlots || UserKey(KeyOf(last_row_)).compare(target.user_key()) >= 0) return false;
  bool at_end = last_slot_ + 1 == count;
  const Node* leaf = at_end ? last_leaf_->next.Get() : last_leaf_;
  if (leaf == nullptr) return true;
  return target.user_key().compare(UserKey(KeyOf(leaf->rows[at_end ? 0 : last_slot_ + 1].Get()))) <
         0;
}

// The leaf in which the row belongs. Splits the full nodes on the way.
RowTree::Node* RowTree::DescendFor(Row row, const Target& target) {
  if (root_.load(std::memory_order_relaxed)->count.Get() == kSlots) GrowRoot();
  Node* node = root_.load(std::memory_order_relaxed);
  while (node->is_inner) {
    auto& inner = static_cast<Inner&>(*node);
    uint32_t less = CountLess(inner, target);
    if (less == 0) SetLeast(inner, row);
    uint32_t slot = std::max(less, 1U) - 1;
    PrefetchBytes(inner.children[slot].Get(), sizeof(Node));
    if (inner.children[slot].Get()->count.Get() == kSlots) {
      Split(inner, slot, target);
      if (compare_(inner.rows[slot + 1].Get(), target.key()) < 0) ++slot;
    }
    node = inner.children[slot].Get();
  }
  return node;
}

void RowTree::Insert(Row row) {
  Target target(KeyOf(row));
  uint64_t version = version_.load(std::memory_order_relaxed);
  version_.store(version + 1, std::memory_order_release);
  bool follows = in_run_ && FollowsLast(target);
  Node* leaf = follows ? last_leaf_ : DescendFor(row, target);
  // FitPrefix reads a row, which is usually a cache miss.
  if (target.OrderBeside(*leaf, leaf->prefix_bytes.Get()) != 0) FitPrefix(*leaf, target.user_key());
  uint32_t slot = follows ? last_slot_ + 1 : CountLess(*leaf, target);
  Place(*leaf, slot, row, nullptr);
  in_run_ = slot > 0 && leaf->rows[slot - 1].Get() == last_row_;
  last_leaf_ = leaf;
  last_slot_ = slot;
  last_row_ = row;
  version_.store(version + 2, std::memory_order_release);
  rows_.store(rows_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
}

}  // namespace kvd::storage
