package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"postraft/cluster/gossip"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/ops/api"
	"postraft/ops/internal/fsutil"
	"postraft/ops/internal/postfix/dbfile"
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

// A checker builds a Report.
type checker struct {
	Report
	settings *Settings
	unit     systemdUnit
}

// Check verifies that an agent could run with the settings, without starting or changing anything.
// loadErr is the result of Settings.Load. If the process runs as root, Check permanently switches
// to the user who will run the agent.
func Check(ctx context.Context, settings *Settings, loadErr error) *Report {
	c := &checker{
		Report:   Report{Warnings: settings.warnings},
		settings: settings,
		unit:     readSystemdUnit(ctx, settings),
	}
	c.becomeAgentUser()
	c.listSettings()
	if joined, ok := loadErr.(interface{ Unwrap() []error }); ok {
		c.Errors = append(c.Errors, joined.Unwrap()...)
	}

	if loadErr == nil && c.unit.user != "" {
		c.checkConfigReadable()
	}
	c.checkStart()
	c.checkNodeAddresses(ctx)
	c.checkSockets(ctx)
	c.checkVoters()
	c.checkTableFiles()
	c.checkAPICertificate()
	c.checkProxyLogin()
	c.checkSyslog(ctx)
	return &c.Report
}

// add records an error, unless it is nil.
func (c *checker) add(err error) {
	if err != nil {
		c.Errors = append(c.Errors, err)
	}
}

func (c *checker) fail(format string, args ...any) {
	c.add(configError(format, args...))
}

func (c *checker) warn(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}

func (c *checker) becomeAgentUser() {
	if c.unit.user != "" && os.Geteuid() == 0 {
		c.add(becomeUser(c.unit.user))
	} else {
		c.add(BecomeOwner(c.settings.Node.DataDir))
	}
	c.User = userName()
}

// listSettings fills Report.Lines. Obsolete settings are listed only if they are set.
func (c *checker) listSettings() {
	c.settings.Flags.VisitAll(func(flag *pflag.Flag) {
		origin, isSet := c.settings.origin[flag.Name]
		if CommandLineOnly(flag.Name) || flag.Hidden && !isSet {
			return
		}
		if !isSet {
			origin = "default"
		}
		oneLine := strings.Join(strings.Fields(flag.Value.String()), " ")
		c.Lines = append(c.Lines, [2]string{settingName(flag.Name) + " = " + oneLine, origin})
	})
}

// checkCertificates checks the node's certificates.
func (c *checker) checkCertificates() {
	identity, err := trust.New(trust.Config{
		ID:      c.settings.Node.Name + "/check",
		Secrets: trust.Secrets{trust.NewSecret()}, // Any secret will do.
		Files:   c.settings.Node.Certificates,
	})
	if err != nil {
		c.add(err)
		return
	}
	expired := time.Now().After(identity.CertificateEnd())
	for _, warning := range identity.Warnings() {
		if expired {
			c.fail("%s", warning)
		} else {
			c.warn("%s", warning)
		}
	}
}

func (c *checker) checkDirectories() {
	dataDir := c.settings.Node.DataDir
	c.checkCreatable("data_dir", dataDir)
	c.checkServerID(store.Dir(dataDir))
	c.checkCreatable("run_dir", c.settings.runDir)
	if c.settings.snapshotDir != "" {
		c.checkWritable("snapshot_dir", c.settings.snapshotDir)
	}
}

// checkServerID checks that the data directory belongs to this node. Once the node has had the tables, it must have an ID.
func (c *checker) checkServerID(dir store.Dir) {
	readID := dir.ReadID
	if dir.Has(store.ReadyMark) && !c.settings.reset {
		readID = dir.RequireID
	}
	_, err := readID(c.settings.Node.Name)
	if !errors.Is(err, fs.ErrPermission) { // checkCreatable has reported that
		c.add(err)
	}
}

// checkCreatable checks that the agent can write to dir, or can create it.
func (c *checker) checkCreatable(setting, dir string) {
	for fsutil.IsMissing(dir) && !c.isLeftToService(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	c.checkWritable(setting, dir)
}

// isLeftToService reports whether dir is normally created by the start of the service.
func (c *checker) isLeftToService(dir string) bool {
	return c.unit.manages(dir) || dir == defaultDataDir || dir == api.DefaultRunDir
}

// checkWritable checks that the agent can write to dir.
func (c *checker) checkWritable(setting, dir string) {
	if c.unit.manages(dir) {
		return
	}
	if fsutil.IsMissing(dir) && c.isLeftToService(dir) {
		c.warn("%s: %s does not exist yet: the service creates it when it starts; without a service, "+
			"see PACKAGES AND FILES in postraft-operations(7)", setting, dir)
		return
	}
	info, err := os.Stat(dir)
	if err == nil && !info.IsDir() {
		c.fail("%s %s: not a directory", setting, dir)
		return
	}
	if err := fsutil.CheckWritable(dir); err != nil {
		c.fail("%s: user %s %v", setting, c.User, err)
		return
	}
	if !c.unit.allowsWriting(dir) {
		c.fail("%s: %v", setting, fsutil.ReadOnlyError(dir))
	}
}

// checkListenAddresses checks that this host has the addresses to listen on, and that no port is
// used twice.
func (c *checker) checkListenAddresses() {
	listeners := []struct{ setting, address string }{
		{"bind", c.settings.Node.Bind},
		{"gossip", c.settings.Node.Gossip},
		{"http", c.settings.http},
		{"api", c.settings.api},
	}
	for i, listener := range listeners {
		host, port, err := net.SplitHostPort(listener.address)
		if err != nil {
			continue // The listener is off, or Load has reported the error.
		}
		// The port itself may be in use by the running agent.
		probe, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			c.fail("%s = %s: this host does not have the address %s: %v", listener.setting, listener.address, host, err)
		} else {
			probe.Close()
		}

		for _, other := range listeners[:i] {
			otherHost, otherPort, _ := net.SplitHostPort(other.address)
			hostsOverlap := otherHost == host || hostOf(otherHost) == "" || hostOf(host) == ""
			if otherPort == port && hostsOverlap {
				c.fail("%s and %s have the same port %s", other.setting, listener.setting, port)
			}
		}
	}
}

// checkNodeAddresses checks the address to advertise, and that the join hosts can be resolved.
func (c *checker) checkNodeAddresses(ctx context.Context) {
	node := c.settings.Node
	if err := setAddress(ctx, &node); err != nil {
		c.fail("%v", err)
	} else {
		c.Advertised = node.Advertise
	}
	for _, member := range node.Join {
		ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
		_, err := gossip.Resolve(ctx, member)
		cancel()
		if err != nil {
			c.warn("join: cannot resolve %s at the moment: %v", hostOf(member), err)
		}
	}
}

// checkSockets checks the agent's own proxymap sockets, and the tables that are approved on them.
func (c *checker) checkSockets(ctx context.Context) {
	instance, err := c.settings.readPostfixInstance(ctx, c.settings.newPostfixHost())
	c.add(err)
	for _, sockets := range c.settings.socketSettings() {
		for _, path := range sockets.paths {
			c.checkSocketPath(sockets.name+"_socket", path)
		}

		access := "read"
		if sockets.write {
			access = "write"
		}
		if sockets.passthrough != "" {
			if _, err := os.Stat(sockets.passthrough); err != nil {
				c.warn("passthrough_%s: %v: requests for non-raft tables are deferred until it exists", access, err)
			}
		}
		approval := c.settings.approval(sockets.write, instance)
		if len(sockets.paths) > 0 && !c.settings.approveRaft && len(approval.Tables()) == 0 {
			c.warn("proxy_%s_maps approves no table: every request on %s will be denied", access, strings.Join(sockets.paths, " "))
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
	node := c.settings.Node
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
func (c *checker) checkTableFiles() {
	for _, m := range c.settings.mirrors {
		c.checkWritable("mirror", filepath.Dir(m.target.Map))
	}
	for _, file := range c.settings.watchFiles {
		if err := unix.Access(dbfile.FileOf(file.path), unix.R_OK); err != nil {
			c.warn("watch_file: open %s: %v: table %s is left unchanged until the file can be read", file.path, err, file.table)
		}
	}
	for _, err := range c.settings.checkSources() {
		c.fail("source: %v", err)
	}
}

func (c *checker) checkAPICertificate() {
	if c.settings.api == "" || !c.settings.hasAPICertificate() {
		return
	}
	_, err := c.settings.apiCertificate.Load()
	c.add(err)
}

func (c *checker) checkProxyLogin() {
	if login := c.settings.proxyLogin(); login != nil && c.settings.api != "" {
		c.add(loadProxyLogin(login))
	}
}

func (c *checker) checkSyslog(ctx context.Context) {
	if !c.settings.syslog {
		return
	}
	writer := &syslogWriter{}
	defer writer.close()
	c.add(writer.open(ctx))
}
