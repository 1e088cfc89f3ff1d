package proxy

import (
	"context"
	"net"
	"sync"

	"postraft/proxy/master"
	"postraft/proxy/postcmd"
)

// NewService returns the service that a front end describes, without a Passthrough and without callbacks.
func NewService(hello *master.Hello) *Service {
	svc := &Service{
		Name:     hello.Service,
		Instance: hello.ConfigDir,
		Write:    hello.Write,
		SMTPUTF8: hello.SMTPUTF8,
		Timeout:  hello.IPCTimeout,
		Hint:     "keep the stock proxymap(8) in master.cf under another service name, and pass that name to --passthrough",
	}
	svc.SetVersion(hello.MailVersion)
	svc.Approve(ApproveTables(hello.Approved))
	return svc
}

// SetVersion sets the fields that depend on the version of Postfix.
func (s *Service) SetVersion(mailVersion string) {
	s.Announce = postcmd.AtLeast(mailVersion, 3, 6)
	s.Postfix311 = postcmd.AtLeast(mailVersion, 3, 11)
}

// shareClient lets the service's front end, if it has one, disconnect a client in case this process hangs. The caller must call
// release when it has closed the connection.
func (s *Service) shareClient(client net.Conn) (release func()) {
	if s.frontEnd == nil {
		return func() {}
	}
	return s.frontEnd.ShareClient(client)
}

// ServeFrontEnd accepts connections on the listening sockets of a front end until ctx ends. A front end is the process that
// master(8) starts for a service. It passes its sockets to the agent (package master).
func (s *Server) ServeFrontEnd(ctx context.Context, front *master.FrontEnd) {
	svc := NewService(&front.Hello)
	svc.RefreshApproval = front.EndIfOld
	svc.Warn = front.Warn
	svc.Deferred = front.NoteDeferral
	svc.frontEnd = front
	if front.Verbose {
		svc.LogRequest = front.LogRequest
	}
	if front.Passthrough {
		stock := &Stock{Dial: front.DialStock, Announce: svc.Announce}
		defer stock.Close()
		svc.Passthrough = stock
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	for _, ln := range front.Listeners {
		serving.Go(func() { s.Serve(ctx, ln, svc) })
	}
}
