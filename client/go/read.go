package kvd

import (
	"context"
	"hash/crc32"
	"time"

	"kvd/internal/errs"
	"kvd/internal/session"
	pb "kvd/kvdpb"
)

// An Entry is a stored key.
type Entry struct {
	Key       string
	Value     []byte // not nil, even if it is empty or was omitted
	Version   uint64
	ExpiresAt uint64 // an approximate timestamp; 0 without a TTL
	Leased    bool   // the key is deleted when a lease ends
}

func (e *Entry) value() []byte {
	if e == nil {
		return nil
	}
	return e.Value
}

// Get returns the value, which is nil only if the key is missing. Options: At, MaxStaleness.
func (c *Client) Get(ctx context.Context, key string, opts ...Option) ([]byte, error) {
	entry, err := c.get(ctx, key, opts)
	return entry.Value, err
}

// GetEntry is Get with the version and the expiry. It returns nil if the key is missing.
func (c *Client) GetEntry(ctx context.Context, key string, opts ...Option) (*Entry, error) {
	entry, err := c.get(ctx, key, opts)
	if entry.Value == nil {
		return nil, err
	}
	return &entry, nil
}

func (c *Client) get(ctx context.Context, key string, opts []Option) (Entry, error) {
	o, err := parseOptions("Get", readOptions, opts)
	if err := firstError(err, checkKey(key)); err != nil {
		return Entry{}, err
	}
	request := &pb.GetRequest{Key: []byte(key), Read: o.read}
	response, err := session.Execute[*pb.GetResponse](ctx, c.session, key, request)
	if !response.GetFound() {
		return Entry{}, err
	}
	return toEntry(request.Key, response.Version, false)
}

// GetMany is Get for up to 4,096 keys, at one timestamp.
func (c *Client) GetMany(ctx context.Context, keys []string, opts ...Option) ([][]byte, error) {
	entries, err := c.GetEntries(ctx, keys, opts...)
	if err != nil {
		return nil, err
	}
	values := make([][]byte, len(entries))
	for i, entry := range entries {
		values[i] = entry.value()
	}
	return values, nil
}

// GetEntries is GetEntry for up to 4,096 keys, at one timestamp.
func (c *Client) GetEntries(ctx context.Context, keys []string, opts ...Option) ([]*Entry, error) {
	o, err := parseOptions("GetMany", readOptions, opts)
	if err != nil || len(keys) == 0 {
		return nil, err
	}
	entries, _, err := c.multiGet(ctx, keys, &pb.MultiGetRequest{Read: o.read})
	return entries, err
}

func (c *Client) multiGet(ctx context.Context, keys []string,
	request *pb.MultiGetRequest) ([]*Entry, *pb.MultiGetResponse, error) {
	for _, key := range keys {
		if err := checkKey(key); err != nil {
			return nil, nil, err
		}
		request.Keys = append(request.Keys, []byte(key))
	}
	response, err := session.Execute[*pb.MultiGetResponse](ctx, c.session, keys[0], request)
	if err := firstError(err, checkCount(len(response.GetItems()), len(keys))); err != nil {
		return nil, nil, err
	}
	entries := make([]*Entry, len(keys))
	for i, item := range response.Items {
		if item.Found {
			entry, err := toEntry(request.Keys[i], item.Version, false)
			if err != nil {
				return nil, nil, err
			}
			entries[i] = &entry
		}
	}
	return entries, response, nil
}

// TTL returns the remaining time of a key, or 0 if it has no TTL. It does not transfer the value.
func (c *Client) TTL(ctx context.Context, key string) (remaining time.Duration, found bool, err error) {
	if err := checkKey(key); err != nil {
		return 0, false, err
	}
	response, err := session.Execute[*pb.GetResponse](ctx, c.session, key,
		&pb.GetRequest{Key: []byte(key), WithoutValue: true})
	remaining = fromMillis(response.GetTtlMs())
	// Stores up to 0.3.0 send only the expiry.
	if expiry := response.GetVersion().GetExpiresAt(); remaining == 0 && expiry != 0 {
		if remaining = time.Until(TimeOf(expiry)); remaining < time.Millisecond {
			remaining = time.Millisecond
		}
	}
	return remaining, response.GetFound(), err
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(key, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
}

func toEntry(key []byte, version *pb.Version, keysOnly bool) (Entry, error) {
	value := version.GetValue()
	if !keysOnly && checksum(key, value) != version.GetCrc32C() {
		return Entry{}, errs.New(ErrCorruption, "the value received for key %q does not match its checksum", key)
	}
	if value == nil {
		value = []byte{}
	}
	return Entry{string(key), value, version.GetVersion(), version.GetExpiresAt(), version.GetLeased()}, nil
}

// clone never returns nil.
func clone(value []byte) []byte { return append([]byte{}, value...) }

// chunks divides items into parts of at most the given size.
func chunks[T any](items []T, size int) (parts [][]T) {
	for ; len(items) > size; items = items[size:] {
		parts = append(parts, items[:size])
	}
	if len(items) > 0 {
		parts = append(parts, items)
	}
	return parts
}
