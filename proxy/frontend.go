package proxy

import (
	"context"
	"sync"

	"postraft/proxy/master"
)

// ServeFrontEnd accepts connections on the listening sockets of a front end until ctx ends. A front end is the process that
// master(8) starts for a service. It passes its sockets to the agent (package master).
func (s *Server) ServeFrontEnd(ctx context.Context, front *master.FrontEnd) {
	svc := &Service{
		Name: front.Service, Instance: front.ConfigDir, Write: front.Write, SMTPUTF8: front.SMTPUTF8, Timeout: front.IPCTimeout,
		RefreshApproval: front.EndIfOld, Warn: front.Warn, Deferred: front.NoteDeferral,
		Hint: "keep the stock proxymap(8) in master.cf under another service name, and pass that name to --passthrough",
	}
	svc.SetVersion(front.MailVersion)
	svc.Approve(ApproveTables(front.Approved))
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
