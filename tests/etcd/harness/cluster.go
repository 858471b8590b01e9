// Package harness connects a Go program to the cluster that go_programs.py runs it on.
package harness

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// Patience is the deadline of whatever must happen, also on a busy machine.
const Patience = 60 * time.Second

// Endpoints has the address of each node. Nodes are numbered from 0 here.
var Endpoints = strings.Split(os.Getenv("KVD_TEST_ENDPOINTS"), ",")

// OnEtcd is true if the nodes are etcd members and not kvd stores.
var OnEtcd = os.Getenv("KVD_TEST_SERVER") == "etcd"

// Must ends the program on an error of the test's own means.
func Must(err error) {
	if err != nil {
		panic(err)
	}
}

// TLS returns the configuration that trusts the cluster's CA, or nil if it has no TLS.
func TLS() *tls.Config {
	path := os.Getenv("KVD_TEST_CA")
	if path == "" {
		return nil
	}
	pem, err := os.ReadFile(path)
	Must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return &tls.Config{RootCAs: roots}
}

// Dial returns a connection to one node. It repeats no request that may have been sent.
func Dial(endpoint string) *grpc.ClientConn {
	security := grpc.WithInsecure()
	if config := TLS(); config != nil {
		security = grpc.WithTransportCredentials(credentials.NewTLS(config))
	}
	// Fixed windows turn off the pings by which gRPC estimates the bandwidth: they cost CPU time.
	conn, err := grpc.Dial(endpoint, security, grpc.WithBackoffMaxDelay(200*time.Millisecond),
		grpc.WithInitialWindowSize(4<<20), grpc.WithInitialConnWindowSize(16<<20),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	Must(err)
	return conn
}

// DialAll returns a connection to each node.
func DialAll() (conns []*grpc.ClientConn) {
	for _, endpoint := range Endpoints {
		conns = append(conns, Dial(endpoint))
	}
	return conns
}

// Until polls the condition, and returns false if it is not true within Patience.
func Until(condition func() bool) bool {
	end := time.Now().Add(Patience)
	for pause := time.Millisecond; !condition(); time.Sleep(pause) {
		if time.Now().After(end) {
			return false
		}
		if pause < 50*time.Millisecond {
			pause *= 2
		}
	}
	return true
}

// Status asks one node, and returns nil if it does not answer within two seconds.
func Status(conn *grpc.ClientConn) *pb.StatusResponse {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	status, _ := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
	return status
}

// Leader waits for a node that calls itself the leader, and returns its number.
func Leader(conns []*grpc.ClientConn) (leader int) {
	if !Until(func() bool {
		for leader = range conns {
			if s := Status(conns[leader]); s != nil && s.Leader == s.Header.MemberId {
				return true
			}
		}
		return false
	}) {
		panic("no node leads")
	}
	return leader
}

// AwaitHealth waits until each node serves a linearizable read.
func AwaitHealth(conns []*grpc.ClientConn) {
	for node, conn := range conns {
		var err error
		if !Until(func() bool {
			ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
			defer cancel()
			_, err = pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("health")})
			return err == nil
		}) {
			panic(fmt.Sprintf("node %d does not serve: %v", node, err))
		}
	}
}

var control struct {
	sync.Mutex
	socket *os.File
}

// Do begins or ends a fault of a node, and waits until that is done. The commands are "kill"
// (SIGKILL) and "start", "pause" (SIGSTOP) and "resume", "cut" (off the other nodes) and "heal".
// "await" waits for the end of another program's faults.
func Do(command string, node int) {
	control.Lock()
	defer control.Unlock()
	if control.socket == nil {
		fd, err := strconv.Atoi(os.Getenv("KVD_TEST_CONTROL_FD"))
		Must(err)
		control.socket = os.NewFile(uintptr(fd), "control")
	}
	_, err := fmt.Fprintln(control.socket, command, node+1)
	Must(err)
	_, err = control.socket.Read(make([]byte, 1))
	Must(err)
}
