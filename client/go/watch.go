package kvd

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"kvd/internal/errs"
	"kvd/internal/session"
	pb "kvd/kvdpb"
)

// WatchOptions select the start and the content of a watch. The zero value watches from now.
type WatchOptions struct {
	After        uint64 // starts after this timestamp
	Resume       []byte // or after the Changes that had this token
	Previous     bool   // sets Change.Previous
	KeysOnly     bool
	OnlyPuts     bool
	OnlyDeletes  bool
	ValueMatches string // a regular expression (RE2) that selects puts
	// Progress, from 100 ms to 2 s, makes Next also return without changes at about this interval.
	Progress time.Duration
}

const progressDefault, progressMin, progressMax = time.Second, 100 * time.Millisecond, 2 * time.Second

// A Change is a write or deletion of a key.
type Change struct {
	Entry           // its Value is nil if the key was deleted
	Deleted  bool   // also if the key has expired
	Previous []byte // nil if the key was missing
}

// Changes are ordered by version and then by key. Those of one transaction arrive together, unless
// they exceed 4 MiB.
type Changes struct {
	Changes  []Change
	Resolved uint64 // all changes up to this timestamp have been returned
	Resume   []byte // for WatchOptions.Resume
}

// A Watcher follows a range without a gap or a duplicate, however long the cluster is unavailable.
// Only Close may be called concurrently.
type Watcher struct {
	stream   *session.Stream[pb.WatchResponse]
	request  pb.WatchRequest
	progress bool
	unread   *pb.WatchResponse
	err      error
	closed   atomic.Bool
}

// Watch starts a watch, which covers all writes after this call has returned. It lasts until it is
// closed or ctx ends.
func (c *Client) Watch(ctx context.Context, keys Range, o WatchOptions) (*Watcher, error) {
	w, err := c.newWatcher(ctx, keys, o)
	if err == nil {
		w.unread, err = w.stream.Read()
	}
	if err != nil {
		return nil, err
	}
	return w, nil
}

func (c *Client) newWatcher(ctx context.Context, keys Range, o WatchOptions) (*Watcher, error) {
	w := &Watcher{progress: o.Progress != 0, request: pb.WatchRequest{Range: keys.message(), After: o.After,
		Resume: o.Resume, Previous: o.Previous, KeysOnly: o.KeysOnly, ValueMatches: o.ValueMatches}}
	if !w.progress {
		o.Progress = progressDefault
	}
	w.request.ProgressMs = uint64(o.Progress.Milliseconds())
	switch {
	case o.Progress < progressMin || o.Progress > progressMax:
		return nil, invalid("Progress is %v, it must be from %v to %v", o.Progress, progressMin, progressMax)
	case o.OnlyPuts && o.OnlyDeletes:
		return nil, invalid("set either OnlyPuts or OnlyDeletes")
	case o.OnlyPuts:
		w.request.Only = pb.WatchRequest_PUTS
	case o.OnlyDeletes:
		w.request.Only = pb.WatchRequest_DELETES
	}
	w.stream = session.NewStream[pb.WatchResponse](ctx, c.session, "Kv/Watch",
		func(header *pb.RequestHeader) (proto.Message, string) {
			w.request.Header = header
			return &w.request, keys.Start
		})
	return w, nil
}

// Next waits for changes; Config.Timeout does not apply. If this ctx ends, the watch remains usable.
// All other errors, such as ErrHistoryDiscarded, are permanent.
func (w *Watcher) Next(ctx context.Context) (Changes, error) {
	for w.err == nil {
		changes, err := w.receive(ctx)
		switch {
		case w.closed.Load():
			w.err = errs.New(ErrClosed, "the watch is closed")
		case err != nil && errors.Is(err, ctx.Err()):
			return Changes{}, err
		case err != nil:
			w.err = err
			w.stream.Close()
		case len(changes.Changes) > 0 || w.progress:
			return changes, nil
		}
	}
	return Changes{}, w.err
}

func (w *Watcher) receive(ctx context.Context) (_ Changes, err error) {
	response := w.unread
	if w.unread = nil; response == nil {
		if response, err = w.stream.Await(ctx); err != nil {
			return Changes{}, err
		}
	}
	w.request.After, w.request.Resume = 0, response.Resume
	changes := make([]Change, len(response.Events))
	for i, event := range response.Events {
		var previous Entry
		entry, err := toEntry(event.Key, event.Version, w.request.KeysOnly || event.Deleted)
		if err == nil && event.Previous != nil {
			previous, err = toEntry(event.Key, event.Previous, w.request.KeysOnly)
		}
		if err != nil {
			return Changes{}, err
		}
		if event.Deleted {
			entry.Value = nil
		}
		changes[i] = Change{entry, event.Deleted, previous.Value}
	}
	return Changes{changes, response.Resolved, clone(response.Resume)}, nil
}

// Close ends the watch, and makes Next return ErrClosed.
func (w *Watcher) Close() {
	w.closed.Store(true)
	w.stream.Close()
}
