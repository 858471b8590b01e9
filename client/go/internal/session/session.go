// Package session routes requests to stores, retries them, and executes each write at most once.
package session

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"kvd/internal/errs"
)

// Settings are the validated form of kvd.Config.
type Settings struct {
	Addresses []string
	Timeout   time.Duration
	ClusterID uint64
	TLS       func() (*tls.Config, error) // nil: plain text
	User      string
	Password  string
	// RereadPassword returns the current content of the password file, or "". It may be nil.
	RereadPassword func() string
	Logf           func(format string, args ...any)
}

// A Session is safe for concurrent use.
type Session struct {
	settings    Settings
	clientID    uint64
	began       time.Time
	connections connections
	scouts      map[string]*cluster // for the surveys of each configured address; empty if there is only one
	surveyor    surveyor

	cluster  atomic.Pointer[cluster]
	password atomic.Pointer[string] // the last one that worked
	sequence atomic.Uint64

	ctx        context.Context
	cancel     context.CancelFunc
	tasksMutex sync.Mutex // orders Go and Close
	tasks      sync.WaitGroup

	mutex     sync.Mutex
	pipelines map[pipelineKey]*pipeline
	probes    map[target]*probe // without tokens
}

// New returns a session without contacting a store.
func New(settings Settings) *Session {
	settings.Addresses = addDistinct(nil, settings.Addresses)
	s := &Session{
		settings:    settings,
		clientID:    Random() | 1<<63, // jobs write under their timestamps, which lack this bit
		began:       time.Now(),
		connections: connections{tls: settings.TLS, all: map[*connection]bool{}},
		scouts:      map[string]*cluster{},
		pipelines:   map[pipelineKey]*pipeline{},
		probes:      map[target]*probe{},
	}
	s.password.Store(&settings.Password)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	first := s.newCluster(settings.ClusterID, settings.Addresses)
	if first.provisional = len(settings.Addresses) > 1; first.provisional {
		for _, address := range settings.Addresses {
			s.scouts[address] = s.newCluster(0, []string{address})
		}
	}
	s.cluster.Store(first)
	return s
}

// Go runs a task that must return when its context ends. It returns false after Close.
func (s *Session) Go(task func(context.Context)) bool {
	s.tasksMutex.Lock()
	defer s.tasksMutex.Unlock()
	if s.ctx.Err() != nil {
		return false
	}
	s.tasks.Add(1)
	go func() { defer s.tasks.Done(); task(s.ctx) }()
	return true
}

// Close fails all calls, and waits for all tasks.
func (s *Session) Close() {
	s.tasksMutex.Lock()
	s.cancel()
	s.tasksMutex.Unlock()
	s.connections.close()
	s.tasks.Wait()
}

// Logf writes to the program's logger.
func (s *Session) Logf(format string, args ...any) { s.settings.Logf("kvd: "+format, args...) }

// Deadline returns the deadline of the context, or else that of the default timeout.
func (s *Session) Deadline(ctx context.Context) time.Time {
	if deadline, ok := ctx.Deadline(); ok {
		return deadline
	}
	return time.Now().Add(s.settings.Timeout)
}

// Sleep returns an error with the detail if the context ends or the session is closed meanwhile.
func (s *Session) Sleep(ctx context.Context, duration time.Duration, detail string) error {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-s.ctx.Done():
	}
	if s.ctx.Err() != nil {
		return errs.New(errs.Closed, "the client is closed")
	}
	if ctx.Err() != nil {
		return errs.Interrupted(ctx, detail)
	}
	return nil
}

// Random returns 64 bits that do not depend on the program's seed of math/rand.
func Random() uint64 {
	var bits [8]byte
	if _, err := rand.Read(bits[:]); err != nil {
		panic(err)
	}
	return binary.LittleEndian.Uint64(bits[:])
}

// Jitter returns a random duration from 0 to limit.
func Jitter(limit time.Duration) time.Duration { return time.Duration(Random() % uint64(limit+1)) }
