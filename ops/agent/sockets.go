package agent

import (
	"cmp"
	"context"
	"net"
	"os"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/fsutil"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/internal/task"
	"postraft/proxy"
	"postraft/proxy/master"
	"postraft/proxy/postcmd"
)

// fallbackMailVersion is the version of Postfix that is assumed if none is installed.
const fallbackMailVersion = "3.7"

// socketSettings are the settings of one service on the agent's own sockets. Postfix uses those
// where master(8) does not start a front end.
type socketSettings struct {
	name        string // proxymap or proxywrite
	write       bool
	paths       []string
	passthrough string // the socket of the stock service; may be empty
}

// socketSettings returns the settings of the proxymap and the proxywrite service.
func (s *Settings) socketSettings() []socketSettings {
	return []socketSettings{
		{
			name:        "proxymap",
			paths:       unbraceAll(s.proxymapSockets),
			passthrough: s.passthroughRead,
		},
		{
			name:        "proxywrite",
			write:       true,
			paths:       unbraceAll(s.proxywriteSockets),
			passthrough: s.passthroughWrite,
		},
	}
}

func unbraceAll(words []string) []string {
	var unbraced []string
	for _, word := range words {
		unbraced = append(unbraced, dict.Unbrace(word))
	}
	return unbraced
}

// approval returns the tables that are approved for reading or writing on the agent's own sockets.
// A list in postraft.cf takes precedence over that of Postfix.
func (s *Settings) approval(write bool, instance postcmd.Instance) *proxy.Approval {
	ownList, postfixList := s.readMaps, instance.ReadMaps
	if write {
		ownList, postfixList = s.writeMaps, instance.WriteMaps
	}
	if ownList == "" && instance != (postcmd.Instance{}) {
		return proxy.ParseApproval(postfixList)
	}
	approval := proxy.ParseApproval(ownList)
	approval.File = "postraft.cf"
	return approval
}

// postfixInstance returns the settings of this host's Postfix. Only the agent's own sockets need them, so the result is zero if there are
// none. It fails only if those sockets would then deny every table; otherwise the running agent warns.
func (s *Settings) postfixInstance(ctx context.Context, host *mta.Host) (postcmd.Instance, error) {
	if len(s.proxymapSockets) == 0 && len(s.proxywriteSockets) == 0 {
		return postcmd.Instance{}, nil
	}
	instance, err := s.readPostfixInstance(ctx, host)
	if err != nil && s.ownReadApproval() == nil {
		return postcmd.Instance{}, err
	}
	return instance, nil
}

// readPostfixInstance returns the settings in the last good snapshot of postfix_config. Without that setting it reads the default
// instance, and returns a zero Instance if there is none.
func (s *Settings) readPostfixInstance(ctx context.Context, host *mta.Host) (postcmd.Instance, error) {
	if err := host.Renew(ctx); err != nil {
		return postcmd.Instance{}, configError("read the configuration of Postfix: %v", err)
	}
	instance, err := host.LastGoodIn(ctx, s.postfixConfig)
	if err != nil && s.postfixConfig == "" {
		return postcmd.Instance{}, nil
	}
	if err != nil {
		return postcmd.Instance{}, configError("postfix_config: %s", api.Classify(err).Text)
	}
	defer instance.Close()
	return postcmd.NewInstance(instance.Config.Value), nil
}

// newPostfixHost returns the host for a caller that has no running agent. It saves nothing.
func (s *Settings) newPostfixHost() *mta.Host {
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: s.postfixConfig, DataDir: s.Node.DataDir, MailVersion: s.assumedMailVersion()})
	return host
}

// assumedMailVersion returns the version of a Postfix that is not installed beside the agent. It is empty if nothing depends on it.
func (s *Settings) assumedMailVersion() string {
	if len(s.proxymapSockets) == 0 && len(s.proxywriteSockets) == 0 {
		return s.mailVersion
	}
	return cmp.Or(s.mailVersion, fallbackMailVersion)
}

// A socketService is the proxymap or proxywrite service on the agent's own sockets.
type socketService struct {
	proxy.Service
	paths []string
	stock *proxy.Stock // nil without a passthrough setting
}

// newSocketService returns a service whose sockets are not open yet. mailVersion may be empty.
func newSocketService(settings socketSettings, instance postcmd.Instance, mailVersion string) *socketService {
	s := &socketService{paths: settings.paths}
	s.Name = settings.name
	s.Write = settings.write
	s.SMTPUTF8 = instance.SMTPUTF8
	s.Timeout = instance.IPCTimeout
	s.Hint = "run the stock proxymap(8) as another service, and name its socket with --passthrough-read or --passthrough-write"
	s.SetVersion(cmp.Or(mailVersion, instance.MailVersion, fallbackMailVersion))

	if settings.passthrough != "" {
		s.stock = &proxy.Stock{
			Announce: s.Announce,
			Dial: func(ctx context.Context) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "unix", settings.passthrough)
			},
		}
		s.Passthrough = s.stock
	}
	return s
}

func (s *socketService) close() {
	if s.stock != nil {
		s.stock.Close()
	}
}

// serveSockets opens the agent's own sockets, and accepts connections once readyCh is closed.
func (a *agent) serveSockets(ctx context.Context, readyCh <-chan struct{}) {
	mailOwner := a.instance.MailOwner
	for _, sockets := range a.sockets {
		serve := func(listener net.Listener) error {
			<-readyCh
			return a.proxy.Serve(ctx, listener, &sockets.Service)
		}
		for _, path := range sockets.paths {
			listen := func(context.Context) (net.Listener, error) {
				return listenForPostfix(path, mailOwner)
			}
			failure := task.Failure{Setting: sockets.Name + "_socket", Effect: "not listening on " + path}
			a.retryLoop(ctx, failure, a.ensureServing(listen, serve))
		}
	}
}

// listenForPostfix opens a socket. If the agent runs as root, the socket gets the primary group of
// mailOwner. No other user should be in that group, because its members can change tables.
//
// The socket stays while the agent restarts. A daemon that does not find it at its start remembers the absolute path, which leads nowhere
// after its chroot. Its next reconnection would then hang a session for 100 seconds.
func listenForPostfix(path, mailOwner string) (net.Listener, error) {
	gid := -1
	if account, err := master.LookupAccount(mailOwner); err == nil && os.Geteuid() == 0 {
		gid = account.GID
	}
	listener, err := fsutil.ListenUnixInPlace(path, 0o660, gid)
	if err != nil {
		return nil, configError("listen on %s: %v", path, err)
	}
	return listener, nil
}

// approveTables sets the tables that Postfix may use on the agent's own sockets.
func (a *agent) approveTables(settings *Settings) {
	if settings.approveRaft && (settings.readMaps != "" || settings.writeMaps != "") {
		a.log.Warn("approve_all_raft lets Postfix use every raft table: " +
			"remove it, so that proxy_read_maps and proxy_write_maps take effect")
	}
	for _, sockets := range a.sockets {
		if settings.approveRaft {
			sockets.Approve(proxy.ApproveAllRaft())
			continue
		}
		approval := settings.approval(sockets.Write, a.instance)
		sockets.Approve(approval)
		if len(approval.Tables()) == 0 && len(sockets.paths) > 0 {
			a.log.Warn("no table is approved on the sockets of this service: set proxy_read_maps or proxy_write_maps",
				"service", sockets.Name)
		}
	}
}

// ownReadApproval returns the tables that postraft.cf approves on the proxymap sockets, or nil if it leaves that to main.cf.
func (s *Settings) ownReadApproval() *proxy.Approval {
	switch {
	case s.approveRaft:
		return proxy.ApproveAllRaft()
	case s.readMaps != "":
		return proxy.ParseApproval(s.readMaps)
	default:
		return nil
	}
}
