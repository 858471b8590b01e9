package session

import (
	"context"
	"net"
	"sync"
	"time"
)

const (
	meterWindow      = 50 * time.Millisecond
	partialBytesMin  = 1 << 10 // more than the control frames of a window
	messageCostBytes = 64      // the framing of gRPC, HTTP/2 and TLS

	uploadBytesMin   = 128 << 10
	uploadRateMin    = 50_000 // bytes per second
	uploadProbeDelay = 250 * time.Millisecond
)

// A link detects the progress of large messages to and from one store, which gRPC does not report.
// An attempt at that store does not time out meanwhile, because it may be the transfer or be queued
// behind it. A steady flow of small messages is not a transfer. It is safe for concurrent use.
type link struct {
	mutex      sync.Mutex
	windowEnds time.Time
	surplus    int // the bytes received in this window, less twice those of its complete messages
	progressAt time.Time
	uploadAt   time.Time // the last time at which a large request was known to be in flight
}

// noteBytes records a read. A response is in progress if most bytes of a window complete no message.
func (l *link) noteBytes(count int, secondary bool) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	now := time.Now()
	if now.After(l.windowEnds) {
		if l.surplus >= partialBytesMin {
			l.progressAt = now
		}
		l.surplus, l.windowEnds = 0, now.Add(meterWindow)
	}
	l.surplus += count
	if secondary && l.isUploading(now) {
		l.progressAt = now
	}
}

func (l *link) noteMessage(size int) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.surplus -= 2 * (size + messageCostBytes)
}

// isUploading requires the mutex.
func (l *link) isUploading(now time.Time) bool { return now.Sub(l.uploadAt) < 4*uploadProbeDelay }

// grace returns the time for which the last progress still prevents timeouts. It may be negative.
func (l *link) grace() time.Duration {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return time.Until(l.progressAt.Add(attemptTimeout))
}

// isCongested reports whether a request on the main connection may wait behind a transfer.
func (l *link) isCongested(now time.Time) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.isUploading(now) || now.Sub(l.progressAt) < attemptTimeout
}

// probeUpload must be called at least every uploadProbeDelay while a large request is in flight.
// Buffers hide the progress of a request, so each response on a second connection counts as such.
func (s *Session) probeUpload(store target) {
	l := s.connections.link(store.address)
	l.mutex.Lock()
	l.uploadAt = time.Now()
	l.mutex.Unlock()
	s.probe(store)
}

// uploadEnd returns the time at which these bytes have arrived on even the slowest link. It limits
// the wait for a store that responds to probes, but not to the request.
func uploadEnd(bytes int) time.Time {
	return time.Now().Add(time.Duration(bytes) * time.Second / uploadRateMin)
}

// A meteredConn reports its reads to a link.
type meteredConn struct {
	net.Conn
	link      *link
	secondary bool
}

func (l *link) dial(ctx context.Context, address string, secondary bool) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &meteredConn{conn, l, secondary}, nil
}

func (c *meteredConn) Read(buffer []byte) (int, error) {
	count, err := c.Conn.Read(buffer)
	if count > 0 {
		c.link.noteBytes(count, c.secondary)
	}
	return count, err
}
