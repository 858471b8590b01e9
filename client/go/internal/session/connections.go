package session

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

const (
	streamsPerConnection = 500 // a store allows 1,024
	idleTimeout          = 30 * time.Second
	responseBytesMax     = 34 << 20
)

// A target is a store, and the login token of calls to it.
type target struct {
	cluster        *cluster
	address, token string
	secondary      bool // selects a connection that carries no transfers
}

// codec sends requests that are already serialised. The default codec of old gRPC versions also
// does not support the current Protobuf runtime.
type codec struct{ link *link }

func (codec) Name() string                  { return "proto" }
func (codec) Marshal(v any) ([]byte, error) { return v.([]byte), nil }

func (c codec) Unmarshal(b []byte, v any) error {
	c.link.noteMessage(len(b))
	return proto.Unmarshal(b, v.(proto.Message))
}

type connection struct {
	*grpc.ClientConn
	address   string
	secondary bool
	streams   int
	idle      *time.Timer
}

func (c *connection) failed() bool { return c.GetState() == connectivity.TransientFailure }

// connections is a pool. It replaces a failed connection, so that the next attempt resolves the
// name and reads the certificates again, and is not delayed by gRPC's backoff.
type connections struct {
	tls   func() (*tls.Config, error)
	mutex sync.Mutex
	all   map[*connection]bool // nil after close
	links sync.Map             // a *link for each address
}

func (p *connections) link(address string) *link {
	found, ok := p.links.Load(address)
	if !ok {
		found, _ = p.links.LoadOrStore(address, &link{})
	}
	return found.(*link)
}

// withStream starts a call, passes it to use, and then cancels it.
func (p *connections) withStream(ctx context.Context, to target, method string,
	use func(grpc.ClientStream) *failure) *failure {
	conn, f := p.acquire(to)
	if f != nil {
		return f
	}
	defer p.release(conn)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// The caller's context may have metadata for other services.
	headers := metadata.MD{}
	if to.token != "" {
		headers.Set("authorization", "Bearer "+to.token)
	}
	stream, err := conn.NewStream(metadata.NewOutgoingContext(ctx, headers),
		&grpc.StreamDesc{ServerStreams: true, ClientStreams: method == pipelineMethod},
		"/kvd.v1."+method, grpc.ForceCodec(codec{p.link(to.address)}),
		grpc.MaxCallRecvMsgSize(responseBytesMax))
	if err != nil {
		return connectFailure(err)
	}
	return use(stream)
}

func (p *connections) acquire(to target) (*connection, *failure) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.all == nil {
		return nil, errShutDown
	}
	for conn := range p.all {
		if conn.address == to.address && conn.secondary == to.secondary &&
			conn.streams < streamsPerConnection && !conn.failed() {
			conn.streams++
			return conn, nil
		}
	}
	dialed, err := p.dial(to)
	if err != nil {
		return nil, &failure{code: codes.Unavailable, text: err.Error(), lost: true}
	}
	conn := &connection{ClientConn: dialed, address: to.address, secondary: to.secondary, streams: 1}
	conn.idle = time.AfterFunc(idleTimeout, func() { p.closeIfUnused(conn) })
	p.all[conn] = true
	return conn, nil
}

func (p *connections) dial(to target) (*grpc.ClientConn, error) {
	security := grpc.WithInsecure() // gRPC 1.33 lacks the successors of this and of Dial
	if p.tls != nil {
		config, err := p.tls()
		if err != nil {
			return nil, err
		}
		security = grpc.WithTransportCredentials(credentials.NewTLS(config))
	}
	dialer := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return p.link(to.address).dial(ctx, to.address, to.secondary)
	})
	// No window size is set. From grpc/grpc-go#9078 on, such an option leaves the estimation of the
	// window on, whose first estimate then shrinks the window and breaks large responses.
	return grpc.Dial("passthrough:///"+to.address, security, dialer, grpc.WithDisableRetry(),
		grpc.WithUserAgent("kvd-go"),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{
			Time: 10 * time.Second, Timeout: 10 * time.Second}))
}

func (p *connections) release(conn *connection) {
	p.mutex.Lock()
	if conn.streams--; conn.streams == 0 && p.all[conn] {
		conn.idle.Reset(idleTimeout)
	}
	p.mutex.Unlock()
	if conn.failed() {
		p.closeIfUnused(conn)
	}
}

func (p *connections) closeIfUnused(conn *connection) {
	p.mutex.Lock()
	unused := conn.streams == 0 && p.all[conn]
	if unused {
		delete(p.all, conn)
	}
	p.mutex.Unlock()
	if unused {
		conn.idle.Stop()
		conn.Close()
	}
}

func (p *connections) close() {
	p.mutex.Lock()
	all := p.all
	p.all = nil
	p.mutex.Unlock()
	for conn := range all {
		conn.idle.Stop()
		conn.Close()
	}
}
