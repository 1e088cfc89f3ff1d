package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"

	"postraft/ops/internal/fsutil"
	"postraft/dict"
	"postraft/proxy"
	"postraft/proxy/master"
)

// fallbackVersion is the version of Postfix that is assumed if Postfix is not installed.
const fallbackVersion = "3.7"

// A socketService is the proxymap or proxywrite service on the agent's own sockets, without master(8).
type socketService struct {
	proxy.Service
	stock   *proxy.Stock // nil without a passthrough setting
	sockets []string     // paths
}

// newSocketService returns the service with this name. Its sockets are not open yet.
func newSocketService(s *Settings, instance proxy.Instance, name string, passthrough string, sockets []string) *socketService {
	svc := &socketService{}
	for _, path := range sockets {
		svc.sockets = append(svc.sockets, dict.Unbrace(path))
	}
	svc.Name, svc.Write, svc.SMTPUTF8 = name, name == "proxywrite", instance.SMTPUTF8
	svc.Hint = "run the stock proxymap(8) as another service, and name its socket with --passthrough-read or --passthrough-write"
	svc.SetVersion(cmp.Or(s.mailVersion, instance.MailVersion, fallbackVersion))
	if passthrough != "" {
		svc.stock = &proxy.Stock{Announce: svc.Announce, Dial: func(ctx context.Context) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", passthrough)
		}}
		svc.Passthrough = svc.stock
	}
	return svc
}

// listenSocket opens a socket. If the agent runs as root, the socket gets the primary group of mail_owner. No other user
// should be in that group, because its members can change tables.
func listenSocket(path, mailOwner string) (net.Listener, error) {
	ln, err := fsutil.ListenUnix(path, 0o660)
	if err != nil {
		return nil, configError("listen on %s: %v", path, err)
	}
	owner, err := master.LookupAccount(mailOwner)
	if err != nil || os.Geteuid() != 0 {
		return ln, nil
	}
	// Lchown does not follow a symbolic link, which another user may have placed there.
	if err := os.Lchown(path, -1, owner.GID); err != nil {
		ln.Close()
		return nil, configError("give %s to the group of mail_owner: %v", path, err)
	}
	return ln, nil
}

func (svc *socketService) close() {
	if svc.stock != nil {
		svc.stock.Close()
	}
}

// approveTables sets the tables that Postfix may use on the agent's own sockets.
func (g *agent) approveTables(s *Settings) {
	if s.approveRaft && s.readMaps+s.writeMaps != "" {
		g.log.Warn("approve_all_raft lets Postfix use every raft table: " +
			"remove it, so that proxy_read_maps and proxy_write_maps count")
	}
	for _, svc := range g.services {
		if !svc.approve(s, g.instance) && len(svc.sockets) > 0 {
			g.log.Warn("no table is approved on the sockets of this service: set proxy_read_maps or proxy_write_maps",
				"service", svc.Name)
		}
	}
}

// approve sets the approved tables. It returns false if there are none.
func (svc *socketService) approve(s *Settings, instance proxy.Instance) bool {
	if s.approveRaft {
		svc.Approve(proxy.ApproveAllRaft())
		return true
	}
	own, postfix := s.readMaps, instance.ReadMaps
	if svc.Write {
		own, postfix = s.writeMaps, instance.WriteMaps
	}
	approval := proxy.ParseApproval(cmp.Or(own, postfix))
	if own != "" || instance == (proxy.Instance{}) {
		approval.File = "postraft.cf"
	}
	svc.Approve(approval)
	return len(approval.Tables()) > 0
}

// askPostfix asks the Postfix instance of this host for its settings. It returns an empty Instance if the agent has no sockets of
// its own, because nothing else needs the answer.
func (s *Settings) askPostfix(ctx context.Context) (proxy.Instance, error) {
	if len(s.proxymapSockets)+len(s.proxywriteSockets) == 0 {
		return proxy.Instance{}, nil
	}
	return askPostfix(ctx, s.postfixConfig)
}

// askPostfix asks the Postfix instance with this configuration directory for its settings. If the directory is empty, it asks
// postconf's own instance, and returns an empty Instance if Postfix is not installed or not configured.
func askPostfix(ctx context.Context, configDir string) (proxy.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	instance, err := proxy.AskPostfix(ctx, "postconf", configDir, nil)
	switch {
	case err != nil && configDir != "":
		return instance, configError("%v", err)
	case err != nil:
		return proxy.Instance{}, nil
	}
	return instance, nil
}

// makeRunDir creates the run directory, if needed, and checks its permissions. All users may enter it, whatever the
// umask is. Only root and the user of the agent may write to it; otherwise another user could replace a socket, and
// root would send requests to a program of that user.
func makeRunDir(dir string) error {
	_, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = cmp.Or(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755))
	}
	if err != nil {
		return directoryError(dir, fmt.Errorf("make run directory: %w", err))
	}
	return checkOwner(dir)
}

// checkOwner returns an error if another user could replace the sockets in the run directory.
func checkOwner(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return configError("run directory: %v", err)
	}
	if info.Mode().Perm()&0o002 != 0 {
		return configError("all users can write to the run directory %s", dir).
			Advise("run: chmod o-w %s, or choose another with --run-dir", dir)
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if owner := int(stat.Uid); ok && owner != 0 && owner != os.Geteuid() {
		return configError("the run directory %s belongs to user %d, not to root or to the user of the agent", dir, owner).
			Advise("run the agent as its owner, as in: runuser -u postraft -- postraft agent; or choose another with --run-dir")
	}
	return nil
}
