// Package kvdtest runs a temporary store for tests. The program kvd must be in the directory
// $KVD_BIN, or on the PATH.
package kvdtest

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvd"
)

const startTimeout, startAttempts = time.Minute, 3

// A Store is a process that listens on the loopback interface.
type Store struct {
	Address   string
	directory string
	process   *os.Process
	exited    chan struct{}
}

// New returns a client of a new store. Both end with the test.
func New(t testing.TB, flags ...string) *kvd.Client {
	t.Helper()
	store, err := Start(flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(store.Close)
	db, err := kvd.Connect(store.Config())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

// Start returns a store when it serves requests. The flags are those of kvd.
func Start(flags ...string) (_ *Store, err error) {
	// Another process may take the free port before the store does.
	for attempt := 0; attempt < startAttempts; attempt++ {
		store := &Store{exited: make(chan struct{})}
		if err = store.launch(flags); err == nil {
			err = store.awaitReady()
		}
		if err == nil {
			return store, nil
		}
		store.Close()
	}
	return nil, fmt.Errorf("kvdtest: %w", err)
}

func (s *Store) launch(flags []string) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	s.Address = listener.Addr().String()
	listener.Close()
	if s.directory, err = os.MkdirTemp("", "kvd-test-"); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(s.directory, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	command := s.command(flags)
	command.Stdout, command.Stderr = log, log
	if err := command.Start(); err != nil {
		return fmt.Errorf("%w: install kvd, or set KVD_BIN to its directory", err)
	}
	s.process = command.Process
	go func() { command.Wait(); close(s.exited) }()
	return nil
}

func (s *Store) command(flags []string) *exec.Cmd {
	defaults := map[string]string{"--listen": s.Address, "--data-dir": filepath.Join(s.directory, "data"),
		"--http-listen": "none", "--cores": "1", "--write-buffer-mb": "4", "--disk-reserve-mb": "96"}
	for _, flag := range flags {
		name, _, _ := strings.Cut(flag, "=")
		delete(defaults, name)
	}
	command := exec.Command(filepath.Join(os.Getenv("KVD_BIN"), "kvd"), flags...)
	for name, value := range defaults {
		command.Args = append(command.Args, name+"="+value)
	}
	command.Env, command.SysProcAttr = []string{}, processAttributes
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "KVD_") {
			command.Env = append(command.Env, variable)
		}
	}
	return command
}

func (s *Store) awaitReady() error {
	db, err := kvd.Connect(s.Config())
	if err != nil {
		return err
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	for ctx.Err() == nil {
		// The log shows that the port belongs to this store.
		if strings.Contains(s.Log(), "serving address") {
			// A new cluster starts with version 1, which lacks most features.
			if status, _ := db.Status(ctx); status.ClusterVersion > 1 {
				_, err := db.Get(ctx, "ready")
				return err
			}
		}
		select {
		case <-s.exited:
			cancel()
		case <-time.After(20 * time.Millisecond):
		}
	}
	return fmt.Errorf("kvd has not started:\n%s", s.Log())
}

// Config returns the configuration of a client, with a timeout that suits slow machines.
func (s *Store) Config() kvd.Config {
	return kvd.Config{Addresses: []string{s.Address}, Timeout: time.Minute}
}

// Log returns the store's output so far.
func (s *Store) Log() string {
	text, _ := os.ReadFile(filepath.Join(s.directory, "log"))
	return string(text)
}

// Close kills the store and deletes its data.
func (s *Store) Close() {
	if s.process != nil {
		s.process.Kill()
		<-s.exited
	}
	os.RemoveAll(s.directory)
}
