package kvd

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"sync"
	"time"

	"kvd/internal/errs"
)

const mirrorProgress, mirrorReloadTimeout = 500 * time.Millisecond, 100 * 365 * 24 * time.Hour

// A Mirror is a local copy of a range, kept by a watch. It always shows the state at one timestamp,
// and continues to do so while the cluster is unavailable. It is safe for concurrent use.
type Mirror struct {
	client *Client
	keys   Range
	stop   context.CancelFunc

	mutex      sync.RWMutex
	entries    map[string]Entry
	timestamp  uint64
	advancedAt time.Time
	changed    chan struct{} // closed and replaced by each update
	err        error         // permanent
}

// Mirror loads a range into memory; ctx applies only to that. The mirror lasts until it or the
// client is closed.
func (c *Client) Mirror(ctx context.Context, keys Range) (*Mirror, error) {
	if keys.empty() {
		return nil, invalid("range: start %q is not less than end %q", keys.Start, keys.End)
	}
	m := &Mirror{client: c, keys: keys, changed: make(chan struct{})}
	if err := m.load(ctx); err != nil {
		return nil, err
	}
	ctx, m.stop = context.WithCancel(context.Background())
	if !c.session.Go(func(context.Context) { m.fail(m.maintain(ctx)) }) {
		return nil, ErrClosed
	}
	return m, nil
}

func (m *Mirror) load(ctx context.Context) error {
	entries, scanner := map[string]Entry{}, m.client.Scan(ctx, m.keys)
	for scanner.Next() {
		entries[scanner.Item().Key] = scanner.Item()
	}
	if scanner.Err() == nil {
		m.update(func() { m.entries, m.timestamp, m.advancedAt = entries, scanner.Timestamp(), time.Now() })
	}
	return scanner.Err()
}

// maintain returns a permanent error. If the watch cannot continue, because its history has expired
// or was rolled back, it loads the range again.
func (m *Mirror) maintain(ctx context.Context) error {
	for {
		if err := m.follow(ctx); !errors.Is(err, ErrFailedPrecondition) {
			return err
		}
		if err := m.reload(ctx); err != nil {
			return err
		}
	}
}

func (m *Mirror) reload(ctx context.Context) error {
	// Without a deadline, Config.Timeout would restart a large page on a slow link again and again.
	ctx, cancel := context.WithTimeout(ctx, mirrorReloadTimeout)
	defer cancel()
	for {
		if err := m.client.session.Sleep(ctx, mirrorProgress, "reloading a mirror"); err != nil {
			return err
		}
		if err := m.load(ctx); !errors.Is(err, ErrHistoryDiscarded) {
			return err
		}
	}
}

func (m *Mirror) follow(ctx context.Context) error {
	watcher, err := m.client.newWatcher(ctx, m.keys, WatchOptions{After: m.timestamp, Progress: mirrorProgress})
	if err != nil {
		return err
	}
	defer watcher.Close()
	var pending []Change // a large transaction spans several responses
	for {
		next, err := watcher.Next(ctx)
		if err != nil {
			return err
		}
		if pending = append(pending, next.Changes...); next.Resolved > m.timestamp {
			m.update(func() { pending = m.advance(pending, next.Resolved) })
		}
	}
}

// advance applies the changes up to a timestamp, and returns the others.
func (m *Mirror) advance(changes []Change, timestamp uint64) []Change {
	m.timestamp, m.advancedAt = timestamp, time.Now()
	for i, change := range changes {
		if change.Version > timestamp {
			return changes[i:]
		} else if change.Deleted {
			delete(m.entries, change.Key)
		} else {
			m.entries[change.Key] = change.Entry
		}
	}
	return nil
}

func (m *Mirror) update(change func()) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if m.err == nil {
		change()
		close(m.changed)
		m.changed = make(chan struct{})
	}
}

func (m *Mirror) fail(err error) {
	m.update(func() { m.entries, m.err = nil, err })
	m.stop()
}

// Close ends the watch, and makes reads fail.
func (m *Mirror) Close() { m.fail(errs.New(ErrClosed, "the mirror is closed")) }

// Get returns a copy of the value, or nil if the key is missing. It fails for a key outside of the
// range, and after a permanent error of the watch, such as a revoked permission.
func (m *Mirror) Get(key string) ([]byte, error) {
	if !m.keys.Contains(key) {
		return nil, invalid("key %q is outside of the mirror's range %q", key, m.keys)
	}
	m.mutex.RLock()
	defer m.mutex.RUnlock()
	if entry, found := m.entries[key]; found {
		return clone(entry.Value), nil
	}
	return nil, m.err
}

// Entries returns a copy of all entries at one timestamp, in key order.
func (m *Mirror) Entries() ([]Entry, error) {
	m.mutex.RLock()
	entries, err := make([]Entry, 0, len(m.entries)), m.err
	for _, entry := range m.entries {
		entry.Value = clone(entry.Value)
		entries = append(entries, entry)
	}
	m.mutex.RUnlock()
	sort.Slice(entries, func(i, j int) bool { return entries[i].Key < entries[j].Key })
	return entries, err
}

// Timestamp returns the timestamp whose state the mirror shows.
func (m *Mirror) Timestamp() uint64 {
	m.mutex.RLock()
	defer m.mutex.RUnlock()
	return m.timestamp
}

// Staleness returns the age of Timestamp. Even if this machine's clock is behind, it is at least the
// time since the mirror last advanced. It is an upper bound, because an idle group's clock stands still.
func (m *Mirror) Staleness() time.Duration {
	m.mutex.RLock()
	defer m.mutex.RUnlock()
	if at := TimeOf(m.timestamp); at.Before(m.advancedAt) {
		return time.Since(at)
	}
	return time.Since(m.advancedAt)
}

// WaitFor waits until the mirror shows a timestamp, such as the version of the caller's own write.
func (m *Mirror) WaitFor(ctx context.Context, timestamp uint64) error {
	ctx, cancel := context.WithDeadline(ctx, m.client.session.Deadline(ctx))
	defer cancel()
	for {
		m.mutex.RLock()
		reached, changed, err := m.timestamp, m.changed, m.err
		m.mutex.RUnlock()
		if err != nil || reached >= timestamp {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return errs.Interrupted(ctx, fmt.Sprintf("the mirror is at timestamp %d, not yet at %d", reached, timestamp))
		}
	}
}
