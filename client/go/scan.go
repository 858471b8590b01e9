package kvd

import (
	"context"
	"io"

	"google.golang.org/protobuf/proto"

	"kvd/internal/session"
	pb "kvd/kvdpb"
)

// A Scanner iterates over the entries of a range at one timestamp, also through failures of stores.
type Scanner struct {
	Iterator[Entry]
	stream  *session.Stream[pb.ScanResponse]
	request pb.ScanRequest
	rest    Range
	count   uint64
	done    bool
}

// Scan iterates over a range in key order. Config.Timeout applies to each page.
// Options: At, MaxStaleness, Limit, Reverse, KeysOnly.
func (c *Client) Scan(ctx context.Context, keys Range, opts ...Option) *Scanner {
	o, err := parseOptions("Scan", pageOptions|optionLimit, opts)
	if err != nil {
		return &Scanner{Iterator: Iterator[Entry]{err: err}}
	}
	return c.scan(ctx, keys, o)
}

func (c *Client) scan(ctx context.Context, keys Range, o options) *Scanner {
	s := &Scanner{rest: keys, done: keys.empty(), request: pb.ScanRequest{
		Read: o.read, Limit: o.limit, Reverse: o.has(optionReverse), KeysOnly: o.has(optionKeysOnly)}}
	s.stream = session.NewStream[pb.ScanResponse](ctx, c.session, "Kv/Scan",
		func(header *pb.RequestHeader) (proto.Message, string) {
			s.request.Header, s.request.Range = header, s.rest.message()
			return &s.request, s.rest.Start
		})
	s.Iterator = Iterator[Entry]{fetch: s.readPage, release: s.stream.Close, err: keys.check()}
	return s
}

// Timestamp returns the timestamp of the snapshot, for At and WatchOptions.After. It waits for the
// first page if necessary. It is 0 if that has failed, or if the bounds of the range are equal.
func (s *Scanner) Timestamp() uint64 {
	if s.request.Read.GetTimestamp() == 0 {
		s.fill()
	}
	return s.request.Read.GetTimestamp()
}

func (s *Scanner) readPage() ([]Entry, error) {
	if s.done {
		return nil, io.EOF
	}
	page, err := s.stream.Read()
	if err != nil {
		return nil, err
	}
	s.request.Read, s.count = snapshotAt(page.ReadTimestamp), page.Count
	entries := make([]Entry, len(page.Rows))
	for i, row := range page.Rows {
		if entries[i], err = toEntry(row.Key, row.Version, s.request.KeysOnly); err != nil {
			return nil, err
		}
	}
	rows, limit := uint64(len(entries)), s.request.Limit
	if rows > 0 {
		_, s.rest = s.rest.split(entries[rows-1].Key, s.request.Reverse)
	}
	if s.done = page.Done || s.rest.empty() || 0 < limit && limit <= rows; s.done {
		s.stream.Close()
	} else if limit > 0 {
		s.request.Limit -= rows
	}
	return entries, nil
}

// Count counts keys without transferring them. Options: At, MaxStaleness.
func (c *Client) Count(ctx context.Context, keys Range, opts ...Option) (int64, error) {
	o, err := parseOptions("Count", readOptions, opts)
	if err != nil {
		return 0, err
	}
	s := c.scan(ctx, keys, o)
	s.request.CountOnly = true
	if _, err := s.All(); err != nil {
		return 0, err
	}
	return int64(s.count), nil
}

// A Page is a part of a range.
type Page struct {
	Entries []Entry
	// NextToken is safe in URLs, and empty at the end. The page that it leads to may be empty.
	NextToken string
	Timestamp uint64 // pass it to At for further pages of the same snapshot
}

// ScanPage returns up to limit entries after a token, which is empty for the first page.
// Options: At, MaxStaleness, Reverse, KeysOnly.
func (c *Client) ScanPage(ctx context.Context, keys Range, limit int, token string, opts ...Option) (Page, error) {
	o, err := parseOptions("ScanPage", pageOptions, opts)
	keys, tokenErr := keys.afterToken(token, o.has(optionReverse))
	if err := firstError(err, Limit(limit).err, tokenErr); err != nil {
		return Page{}, err
	}
	o.limit = uint64(limit)
	s := c.scan(ctx, keys, o)
	entries, err := s.All()
	return newPage(entries, o, s.Timestamp()), err
}

func newPage(entries []Entry, o options, timestamp uint64) Page {
	page := Page{Entries: entries, Timestamp: timestamp}
	if uint64(len(entries)) == o.limit {
		page.NextToken = pageToken(entries[o.limit-1].Key, o.has(optionReverse))
	}
	return page
}
