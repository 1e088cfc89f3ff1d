package main

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"postraft/proxy/master"
	"postraft/proxy/postcmd"
)

const (
	defaultRunDir  = "/run/postraft"
	defaultDataDir = "/var/lib/postraft"

	// findAgentTimeout is how long clients wait for an agent that may be starting.
	findAgentTimeout = 1500 * time.Millisecond

	// noChroot makes dropPrivileges keep the root directory.
	noChroot = ""
)

// masterStatus is the part of *master.Status that a running service needs.
type masterStatus interface {
	ReportServed() error
	IsDone() bool
}

// A service is the process of one service in master.cf.
type service struct {
	env     master.Environment
	opts    master.Options
	mailLog *master.Log // may block, so all lines go through log
	log     *queuedLog

	findAgentTimeout time.Duration // see the constant; tests shorten it

	// These are set by run.
	status     masterStatus
	mainCf     *watchedFile
	tableFiles tableFiles
	instance   postcmd.Instance
	hello      *master.Hello
	deferrals  *master.DeferralFile

	firstDeferral sync.Once      // starts recording
	recording     sync.WaitGroup // waits for the write to deferrals
}

func (s *service) warn(text string) { s.log.print(slog.LevelWarn, text) }

func (s *service) runDir() string {
	return cmp.Or(s.opts.LongOptions["run-dir"], os.Getenv("POSTRAFT_RUN_DIR"), defaultRunDir)
}

func (s *service) dataDir() string {
	return cmp.Or(s.opts.LongOptions["data-dir"], os.Getenv("POSTRAFT_DATA_DIR"), defaultDataDir)
}

func (s *service) handoffPath() string { return filepath.Join(s.runDir(), "handoff.sock") }

// run reads the settings, and serves until the agent stops or returns, main.cf changes, or master(8) ends this process.
func (s *service) run() error {
	status, sockets, err := master.Inherit(s.env, s.opts)
	if err != nil {
		return err
	}
	defer status.Close()
	s.status = status
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() { // ends with the process at the latest
		<-status.Done()
		cancel()
	}()

	s.mainCf, err = openMainCf(s.env.ConfigDir)
	if err != nil {
		return err
	}
	defer s.mainCf.close()
	s.instance, err = s.askPostfix(ctx)
	if ctx.Err() != nil {
		return nil // master(8) reloads or has ended: an error would make it throttle the service
	}
	if err != nil {
		return err
	}
	s.configureLog()
	s.hello, err = s.newHello(s.instance)
	if err != nil {
		return err
	}
	if !s.hello.Write {
		s.tableFiles = openTableFiles(s.env.ConfigDir)
		defer s.tableFiles.close()
		s.hello.TableFiles = s.tableFiles.read()
	}
	s.openDeferralFile(status)
	defer s.deferrals.Close()
	return s.serve(ctx, sockets)
}

// serve passes the sockets to the agent, or else answers on them itself.
func (s *service) serve(ctx context.Context, sockets []int) error {
	s.hello.FirstDeferral = s.deferrals.First()
	s.hello.Standby = s.wantsStandby() && s.hasStandbyCopy()

	findCtx, stop := context.WithTimeout(ctx, s.findAgentTimeout)
	// This process is still root here. The agent accepts sockets from root only.
	agent, findErr := master.FindAgent(findCtx, s.handoffPath(), s.hello, sockets)
	stop()
	err := s.status.ReportServed()
	if err != nil {
		return nil // master(8) has ended
	}
	if findErr == nil {
		err = s.serveAgent(ctx, agent)
	} else {
		withdraw := s.announceDetached()
		err = s.serveAlone(ctx, sockets, findErr)
		withdraw()
	}
	s.recording.Wait()
	if err != nil {
		return err
	}

	// master(8) would start the next front end only for the next client. But the standby should begin and be logged as soon as the
	// agent is gone, and an agent that is back should learn of deferred lookups now. It should also learn of a new password on an idle
	// relay, even after the reload that usually follows the edit.
	hasDeferredAlone := findErr != nil && !s.deferrals.First().IsZero()
	passesFiles := len(s.tableFiles.tables) > 0
	if passesFiles || ctx.Err() == nil && (s.wantsStandby() || hasDeferredAlone) {
		s.requestSuccessor()
	}
	return nil
}

// serveAgent assists the agent, which answers the clients.
func (s *service) serveAgent(ctx context.Context, agent *master.Agent) error {
	root := noChroot
	if s.opts.Chroot {
		root = s.instance.QueueDirectory
	}
	if err := s.dropPrivileges(root); err != nil {
		return err
	}
	ctx, stop := s.untilOutdated(ctx)
	defer stop()
	dial := func() (net.Conn, error) {
		conn, err := s.dialStock()
		if errors.Is(err, master.ErrGone) {
			agent.Close() // The end of the link gives the agent the same error.
		}
		return conn, err
	}
	if !s.opts.Chroot { // A chroot jail has neither the program nor main.cf.
		private := newPrivateProxymaps(s.instance.DaemonDirectory, s.opts.Parameters)
		defer private.close()
		agent.Private = private.Dial
	}
	agent.RequestLog = s.log.PrintRequests
	agent.Serve(ctx, dial, s.warn, s.recordDeferral)
	return nil
}

// untilOutdated returns a context that also ends when main.cf calls for the next front end. stop ends it at once.
func (s *service) untilOutdated(parent context.Context) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancel(parent)
	var watching sync.WaitGroup
	watching.Go(func() {
		s.awaitOutdatedSettings(ctx)
		cancel()
	})
	return ctx, func() {
		cancel()
		watching.Wait()
	}
}

func (s *service) dialStock() (net.Conn, error) {
	if !s.hello.Passthrough {
		return nil, errors.New("this service has no --passthrough in master.cf")
	}
	conn, err := dialService(s.opts.LongOptions["passthrough"])
	if err != nil && s.status.IsDone() {
		// The reload may have removed the stock service. Any other error would defer mail, whereas this one makes the client
		// repeat its request to the next process.
		return nil, master.ErrGone
	}
	return conn, err
}

// requestSuccessor leaves a connection on the socket of this service, for which master(8) starts the next front end. It must be
// called when nobody accepts connections any more.
func (s *service) requestSuccessor() {
	conn, err := dialService(s.opts.Name)
	if err == nil {
		conn.Close()
	}
}

// dialService connects to a service of master.cf. The path is relative to queue_directory, which is also the working directory
// in a chroot.
func dialService(name string) (net.Conn, error) {
	return net.DialTimeout("unix", filepath.Join("private", name), time.Second)
}

// dropPrivileges carries out the option -u, and changes the root directory unless root is noChroot.
func (s *service) dropPrivileges(root string) error {
	if !s.opts.Unprivileged {
		return master.DropPrivileges(nil, root)
	}
	account, err := master.LookupAccount(s.instance.MailOwner)
	if err != nil {
		return err
	}
	return master.DropPrivileges(&account, root)
}
