// Package preflight checks whether an agent can run with its settings. The checks run as the agent's user, and change no file. Each level
// includes the previous one:
//
//	StartErrors                  what an agent tests itself before it starts, such as its secret file
//	CheckRestart, CheckRunning   what it would discover by starting, such as a data directory that it cannot write to
//	Check                        what it would run without, such as a snapshot directory, and settings that are probably unintended
package preflight

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"postraft/cluster/gossip"
	"postraft/ops/agent/config"
	"postraft/ops/agent/internal/address"
	"postraft/ops/agent/internal/ownsockets"
	"postraft/ops/agent/logging"
	"postraft/ops/agent/owner"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/dbfile"
)

// A Report is the result of Check.
type Report struct {
	// Lines has each effective setting as a line of the configuration file, and where it was set.
	Lines [][2]string

	Advertised string // the host at which other nodes reach this one; empty if unknown
	User       string // the user as whom the checks ran
	Warnings   []string
	Errors     []error
}

type checker struct {
	Report
	fixed      *config.Fixed
	reloadable *config.Reloadable
	unit       systemdUnit
}

func newChecker(ctx context.Context, settings *config.Settings) *checker {
	fixed := settings.Fixed()
	return &checker{fixed: fixed, reloadable: settings.Reloadable(), unit: readSystemdUnit(ctx, fixed)}
}

// Check verifies that an agent could run with the settings, without starting or changing anything.
// loadErr is the result of Settings.Load. If the process runs as root, Check permanently switches
// to the user who will run the agent.
func Check(ctx context.Context, settings *config.Settings, loadErr error) *Report {
	c := newChecker(ctx, settings)
	c.Warnings = settings.Warnings()
	c.Lines = settings.Lines()
	c.becomeAgentUser()
	c.Errors = append(c.Errors, splitErrors(loadErr)...)

	if loadErr == nil && c.unit.user != "" {
		c.checkConfigReadable()
	}
	c.checkStart()
	c.checkNodeAddresses(ctx)
	c.checkSockets(ctx)
	c.checkVoters()
	c.checkTableFiles(ctx)
	c.checkAPICertificate()
	c.checkProxyLogin()
	c.checkSyslog()
	return &c.Report
}

// splitErrors returns the errors that Settings.Load has joined.
func splitErrors(err error) []error {
	if err == nil {
		return nil
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return joined.Unwrap()
	}
	return []error{err}
}

func (c *checker) add(err error) {
	if err != nil {
		c.Errors = append(c.Errors, err)
	}
}

func (c *checker) fail(format string, args ...any) {
	c.add(config.Errorf(format, args...))
}

func (c *checker) warn(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}

func (c *checker) becomeAgentUser() {
	if c.unit.user != "" && os.Geteuid() == 0 {
		c.add(owner.BecomeUser(c.unit.user))
	} else {
		c.add(owner.Become(c.fixed.Node.DataDir))
	}
	c.User = owner.UserName()
}

// checkNodeAddresses checks the address to advertise, and that the join hosts can be resolved.
func (c *checker) checkNodeAddresses(ctx context.Context) {
	node := c.fixed.Node
	if err := address.Resolve(ctx, &node); err != nil {
		c.fail("%v", err)
	} else {
		c.Advertised = node.Advertise
	}
	for _, member := range node.Join {
		ctx, cancel := context.WithTimeout(ctx, address.ResolveTimeout)
		_, err := gossip.Resolve(ctx, member)
		cancel()
		if err != nil {
			c.warn("join: cannot resolve %s at the moment: %v", address.HostOf(member), err)
		}
	}
}

// checkSockets checks the agent's own proxymap sockets, and the tables that are approved on them.
func (c *checker) checkSockets(ctx context.Context) {
	settings := ownsockets.Settings{Fixed: c.fixed, Reloadable: c.reloadable}
	instance, err := settings.ReadMainCF(ctx, settings.NewPostfixHost())
	c.add(err)
	for _, sockets := range settings.Services() {
		for _, path := range sockets.Paths {
			c.checkSocketPath(sockets.Name+"_socket", path)
		}

		access := "read"
		if sockets.Write {
			access = "write"
		}
		if sockets.Passthrough != "" {
			if _, err := os.Stat(sockets.Passthrough); err != nil {
				c.warn("passthrough_%s: %v: requests for non-raft tables are deferred until it exists", access, err)
			}
		}
		approval := settings.Approval(sockets.Write, instance)
		if len(sockets.Paths) > 0 && !c.reloadable.ApproveRaft && len(approval.Tables()) == 0 {
			c.warn("proxy_%s_maps approves no table: every request on %s will be denied", access, strings.Join(sockets.Paths, " "))
		}
	}
}

func (c *checker) checkSocketPath(setting, path string) {
	if len(path) > fsutil.MaxSocketPath {
		c.fail("%s = %s: longer than %d bytes, the maximum for the path of a socket", setting, path, fsutil.MaxSocketPath)
	}
	c.checkWritable(setting, filepath.Dir(path))
	info, err := os.Lstat(path)
	if err == nil && info.Mode().Type() != os.ModeSocket {
		c.fail("%s: %s exists and is not a socket", setting, path)
	}
}

// checkVoters warns of settings with which no cluster forms, or one that wastes a voter.
func (c *checker) checkVoters() {
	node := c.fixed.Node
	if node.BootstrapExpect > 1 && len(node.Join) == 0 {
		c.warn("bootstrap_expect = %d without join: this node finds the others only if they list it in their join setting", node.BootstrapExpect)
	}
	if node.BootstrapExpect > 0 && node.BootstrapExpect%2 == 0 {
		c.warn("bootstrap_expect = %d: an even number of voters tolerates no more failures than one voter fewer", node.BootstrapExpect)
	}
	if node.Voters%2 == 0 {
		c.warn("voters = %d: an even number of voters tolerates no more failures than one voter fewer", node.Voters)
	}
}

// checkTableFiles checks the files of mirrors, watched files and sources.
func (c *checker) checkTableFiles(ctx context.Context) {
	for _, m := range c.reloadable.Mirrors {
		c.checkWritable("mirror", filepath.Dir(m.Target.Map))
	}
	redirects := dbfile.Redirects{ConfigDir: c.reloadable.PostfixConfig}
	for _, file := range c.reloadable.WatchFiles {
		path := file.Path
		if database, isDatabase := dbfile.ParseName(path); isDatabase {
			path = redirects.Resolve(ctx, database).String()
		}
		if err := unix.Access(dbfile.FileOf(path), unix.R_OK); err != nil {
			c.warn("watch_file: open %s: %v: table %s is left unchanged until the file can be read", path, err, file.Table)
		}
	}
	for _, err := range c.reloadable.ForDatabases().Check(c.fixed.Node.DataDir) {
		c.fail("source: %v", err)
	}
}

func (c *checker) checkAPICertificate() {
	if c.fixed.API == "" || !c.fixed.HasAPICertificate() {
		return
	}
	_, err := c.fixed.APICertificate.Load()
	c.add(err)
}

func (c *checker) checkProxyLogin() {
	if login := c.fixed.ProxyLogin(); login != nil && c.fixed.API != "" {
		c.add(config.LoadProxyLogin(login))
	}
}

func (c *checker) checkSyslog() {
	if c.fixed.Syslog {
		c.add(logging.CheckSyslog())
	}
}
