// Package ownsockets configures the sockets of the settings proxymap_socket and proxywrite_socket. Usually master(8) owns the sockets of
// these two services, and the agent borrows them. Where that is impossible, as in separate containers, the agent listens on its own.
package ownsockets

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"os"

	"postraft/ops/agent/config"
	"postraft/ops/host/fsutil"
	"postraft/proxy"
	"postraft/proxy/master"
	"postraft/proxy/postcmd"
)

// Sockets has both services. Its methods must not be called concurrently.
type Sockets struct {
	Services []*Service

	instance postcmd.Instance // the settings of Postfix, as they were last known
	log      *slog.Logger
}

// New returns the services, which do not listen yet. instance is the result of Settings.PostfixInstance. The caller must call Close.
func New(settings Settings, instance postcmd.Instance, log *slog.Logger) *Sockets {
	s := &Sockets{instance: instance, log: log}
	for _, service := range settings.Services() {
		s.Services = append(s.Services, newService(service, instance, settings.Fixed.MailVersion))
	}
	return s
}

// MailOwner returns Postfix's mail_owner, or "" if that is not known.
func (s *Sockets) MailOwner() string {
	return s.instance.MailOwner
}

// Approve sets the tables that Postfix may use. instance is zero if Postfix's configuration is not known. The previous one then
// remains in use.
func (s *Sockets) Approve(settings Settings, instance postcmd.Instance) {
	if instance != (postcmd.Instance{}) {
		s.instance = instance
	}
	if settings.Reloadable.ApproveRaft && (settings.Reloadable.ReadMaps != "" || settings.Reloadable.WriteMaps != "") {
		s.log.Warn("approve_all_raft lets Postfix use every raft table: " +
			"remove it, so that proxy_read_maps and proxy_write_maps take effect")
	}
	for _, service := range s.Services {
		approval := settings.Approval(service.Write, s.instance)
		service.Approve(approval)
		if !settings.Reloadable.ApproveRaft && len(approval.Tables()) == 0 && len(service.Paths) > 0 {
			s.log.Warn("no table is approved on the sockets of this service: set proxy_read_maps or proxy_write_maps",
				"service", service.Name)
		}
	}
}

// Close ends the connections to the stock services.
func (s *Sockets) Close() {
	for _, service := range s.Services {
		if service.stock != nil {
			service.stock.Close()
		}
	}
}

// A Service is the proxymap or proxywrite service on the agent's own sockets.
type Service struct {
	proxy.Service
	Paths []string
	stock *proxy.Stock // nil without a passthrough setting
}

// newService returns a service whose sockets are not open yet. mailVersion may be empty.
func newService(settings ServiceSettings, instance postcmd.Instance, mailVersion string) *Service {
	s := &Service{Paths: settings.Paths}
	s.Name = settings.Name
	s.Write = settings.Write
	s.SMTPUTF8 = instance.SMTPUTF8
	s.Timeout = instance.IPCTimeout
	s.Hint = "run the stock proxymap(8) as another service, and name its socket with --passthrough-read or --passthrough-write"
	s.SetVersion(cmp.Or(mailVersion, instance.MailVersion, fallbackMailVersion))

	if settings.Passthrough != "" {
		s.stock = &proxy.Stock{
			Announce: s.Announce,
			Dial: func(ctx context.Context) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "unix", settings.Passthrough)
			},
		}
		s.Passthrough = s.stock
	}
	return s
}

// Listen opens a socket. If the agent runs as root, the socket gets the primary group of
// mailOwner. No other user should be in that group, because its members can change tables.
//
// The socket stays while the agent restarts. A daemon that does not find it at its start remembers the absolute path, which leads nowhere
// after its chroot. Its next reconnection would then hang a session for 100 seconds.
func Listen(path, mailOwner string) (net.Listener, error) {
	gid := -1
	if account, err := master.LookupAccount(mailOwner); err == nil && os.Geteuid() == 0 {
		gid = account.GID
	}
	listener, err := fsutil.ListenUnixInPlace(path, 0o660, gid)
	if err != nil {
		return nil, config.Errorf("listen on %s: %v", path, err)
	}
	return listener, nil
}
