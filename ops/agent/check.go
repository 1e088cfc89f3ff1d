package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"postraft/ops/api"
	"postraft/ops/internal/apicert"
	"postraft/ops/internal/fsutil"
	"postraft/cluster/gossip"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict"
	"postraft/ops/keyring"
	"postraft/proxy"
)

// A Report is the result of Check.
type Report struct {
	Lines      [][2]string // the settings as lines of the configuration file, and where each was given
	Advertised string      // host at which other nodes reach this one; empty if unknown
	User       string      // who has checked
	Warnings   []string
	Errors     []error

	s    *Settings
	unit unit
}

// Check checks the settings of an agent. It starts and changes nothing. If root checks, the process becomes the user who will
// run the agent. loadErr has the errors from loading the settings.
func Check(ctx context.Context, s *Settings, loadErr error) *Report {
	r := &Report{Warnings: s.warnings, s: s, unit: readUnit(ctx, s)}
	if r.unit.user != "" && os.Geteuid() == 0 {
		r.add(becomeUser(r.unit.user))
	} else {
		r.add(BecomeOwner(s.Node.DataDir))
	}
	r.User = userName()
	s.Flags.VisitAll(func(f *pflag.Flag) {
		if !CommandLineOnly(f.Name) && (!f.Hidden || s.origin[f.Name] != "") {
			value := strings.Join(strings.Fields(f.Value.String()), " ")
			r.Lines = append(r.Lines, [2]string{strings.ReplaceAll(f.Name, "-", "_") + " = " + value, cmp.Or(s.origin[f.Name], "default")})
		}
	})
	if joined, ok := loadErr.(interface{ Unwrap() []error }); ok {
		r.Errors = append(r.Errors, joined.Unwrap()...)
	}
	r.checkKeys()
	r.checkDirectories()
	r.add(RefuseFormat0(s.Node.DataDir))
	r.checkAddresses(ctx)
	r.checkSockets(ctx)
	r.checkVoters()
	for _, m := range s.mirrors {
		r.checkDirectory("mirror", filepath.Dir(m.target.Map), false)
	}
	for _, w := range s.watchFiles {
		if err := unix.Access(w.path, unix.R_OK); err != nil {
			r.warn("watch_file: open %s: %v: table %s stays as it is until the file can be read", w.path, err, w.table)
		}
	}
	for _, t := range s.sources {
		if err := t.Source.Check(); err != nil {
			r.fail("source: %v", err)
		}
	}
	if s.api != "" && s.apiCertificate != (apicert.Certificate{}) {
		_, err := s.apiCertificate.Load()
		r.add(err)
	}
	if s.syslog {
		syslog := &syslogWriter{}
		r.add(syslog.open(ctx))
		syslog.close()
	}
	return r
}

func (r *Report) fail(format string, args ...any) { r.add(configError(format, args...)) }
func (r *Report) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}
func (r *Report) add(err error) {
	if err != nil {
		r.Errors = append(r.Errors, err)
	}
}

// checkKeys checks the secret file and the certificates.
func (r *Report) checkKeys() {
	node := r.s.Node
	secrets, err := keyring.ReadFile(r.s.secretFile)
	if err != nil {
		r.add(err)
		secrets = trust.Secrets{trust.NewSecret()} // go on with any secret to check the certificates too
	}
	identity, err := trust.New(trust.Config{ID: node.Name + "/check", Secrets: secrets, Files: node.Certificates})
	if err != nil {
		r.add(err)
		return
	}
	for _, w := range identity.Warnings() {
		if time.Now().After(identity.CertificateEnd()) {
			r.fail("%s", w)
		} else {
			r.warn("%s", w)
		}
	}
}

func (r *Report) checkDirectories() {
	r.checkDirectory("data_dir", r.s.Node.DataDir, true)
	// checkDirectory has reported missing permissions.
	if _, err := store.Dir(r.s.Node.DataDir).ReadID(r.s.Node.Name); !errors.Is(err, fs.ErrPermission) {
		r.add(err)
	}
	r.checkDirectory("run_dir", r.s.runDir, true)
	if _, err := os.Stat(r.s.runDir); err == nil {
		r.add(checkOwner(r.s.runDir))
	}
	if r.s.snapshotDir != "" {
		r.checkDirectory("snapshot_dir", r.s.snapshotDir, false)
	}
}

// checkDirectory checks that the agent can write to dir. With creatable, dir may be missing if the agent can create it.
func (r *Report) checkDirectory(what, dir string, creatable bool) {
	if within(dir, r.unit.own) {
		return
	}
	info, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) && (dir == defaultDataDir || dir == api.DefaultRunDir) {
		r.warn("%s: %s does not exist yet: the service makes it when it starts; without a service, make it as "+
			"postraft-operations(7) shows", what, dir)
		return
	}
	for creatable && errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		info, err = os.Stat(dir)
	}
	switch refused := fsutil.CheckWritable(dir); {
	case err == nil && !info.IsDir():
		r.fail("%s %s: it is not a directory", what, dir)
	case refused != nil:
		r.fail("%s: user %s %v", what, r.User, refused)
	case !r.unit.mayWrite(dir):
		r.fail("%s: %v", what, fsutil.ReadOnlyError(dir))
	}
}

// checkAddresses checks that this host has the addresses to listen on, that no port is used twice, and that host names can
// be resolved.
func (r *Report) checkAddresses(ctx context.Context) {
	node := r.s.Node
	ports := []struct{ what, address string }{{"bind", node.Bind}, {"gossip", node.Gossip}, {"http", r.s.http}, {"api", r.s.api}}
	for i, l := range ports {
		host, port, err := net.SplitHostPort(l.address)
		if err != nil {
			continue // it is switched off; Load has returned any other error
		}
		if ln, err := net.Listen("tcp", net.JoinHostPort(host, "0")); err != nil {
			r.fail("%s = %s: this host does not have the address %s: %v", l.what, l.address, host, err)
		} else {
			ln.Close()
		}
		for _, other := range ports[:i] {
			otherHost, otherPort, _ := net.SplitHostPort(other.address)
			if otherPort == port && (otherHost == host || hostOf(otherHost) == "" || hostOf(host) == "") {
				r.fail("%s and %s have the same port %s", other.what, l.what, port)
			}
		}
	}
	if err := setAddress(ctx, &node); err != nil {
		r.fail("%v", err)
	} else {
		r.Advertised = node.Advertise
	}
	for _, member := range node.Join {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		if _, err := gossip.Resolve(ctx, member); err != nil {
			r.warn("join: no address of %s now: %v", hostOf(member), err)
		}
		cancel()
	}
}

// checkSockets checks the proxymap sockets of the agent itself and the tables that are approved there.
func (r *Report) checkSockets(ctx context.Context) {
	s := r.s
	instance, err := askPostfix(ctx, s.postfixConfig)
	r.add(err)
	for _, d := range []struct {
		service, access, list, passthrough string
		sockets                            []string
	}{
		{"proxymap_socket", "read", cmp.Or(s.readMaps, instance.ReadMaps), s.passthroughRead, s.proxymapSockets},
		{"proxywrite_socket", "write", cmp.Or(s.writeMaps, instance.WriteMaps), s.passthroughWrite, s.proxywriteSockets},
	} {
		for _, path := range d.sockets {
			path = dict.Unbrace(path)
			if len(path) > maxSocketPath {
				r.fail("%s = %s: longer than %d bytes, the maximum for the path of a socket", d.service, path, maxSocketPath)
			}
			r.checkDirectory(d.service, filepath.Dir(path), false)
			if info, err := os.Lstat(path); err == nil && info.Mode().Type() != os.ModeSocket {
				r.fail("%s: %s exists and is not a socket", d.service, path)
			}
		}
		if _, err := os.Stat(d.passthrough); d.passthrough != "" && err != nil {
			r.warn("passthrough_%s: %v: requests for other tables than raft tables get RETRY until it exists", d.access, err)
		}
		if len(d.sockets) > 0 && !s.approveRaft && len(proxy.ParseApproval(d.list).Tables()) == 0 {
			r.warn("proxy_%s_maps approves no table: every request on %s will be denied", d.access, strings.Join(d.sockets, " "))
		}
	}
}

// checkVoters warns of settings with which no cluster forms, or one that tolerates fewer failures than it could.
func (r *Report) checkVoters() {
	expect, voters := r.s.Node.BootstrapExpect, r.s.Node.Voters
	if expect > 1 && len(r.s.Node.Join) == 0 {
		r.warn("bootstrap_expect = %d without join: this node finds the others only if they have it in their join", expect)
	}
	if expect > 0 && expect%2 == 0 {
		r.warn("bootstrap_expect = %d: an even number of voters tolerates no more failures than one less", expect)
	}
	if voters%2 == 0 {
		r.warn("voters = %d: an even number of voters tolerates no more failures than one less", voters)
	}
}

// A unit is how systemd runs the agent. The zero value is an agent that runs without systemd.
type unit struct {
	user     string
	own      []string // directories that the start of the service makes, or gives to the user
	writable []string // the others that it may write
	strict   bool     // it may write no others
}

// readUnit asks systemd about the service postraft. It runs another agent if that has neither the default configuration file nor
// its data directory.
func readUnit(ctx context.Context, s *Settings) unit {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	out, _ := exec.CommandContext(ctx, "systemctl", "show", "postraft.service").Output() // nothing without systemd
	values := map[string]string{}
	for line := range strings.Lines(string(out)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] = value
	}
	u := unit{user: values["User"], strict: values["ProtectSystem"] == "strict"}
	for setting, parent := range map[string]string{"StateDirectory": "/var/lib", "RuntimeDirectory": "/run"} {
		for _, name := range strings.Fields(values[setting]) {
			u.own = append(u.own, filepath.Join(parent, name))
		}
	}
	if s.config != defaultConfigFile && !slices.Contains(u.own, filepath.Clean(s.Node.DataDir)) {
		return unit{}
	}
	for _, path := range strings.Fields(values["ReadWritePaths"]) {
		u.writable = append(u.writable, strings.TrimLeft(path, "-+"))
	}
	return u
}

// mayWrite reports whether the unit lets the agent write to a directory.
func (u unit) mayWrite(dir string) bool {
	return !u.strict || within(dir, u.own) || within(dir, u.writable)
}

// within reports whether a path is one of dirs or below one.
func within(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") })
}
