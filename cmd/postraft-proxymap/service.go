package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"postraft/proxy"
	"postraft/proxy/master"
)

const (
	defaultRunDir = "/run/postraft"

	// findAgentTimeout is how long clients wait for an agent that may be starting.
	findAgentTimeout = 1500 * time.Millisecond

	// refusedWait is the minimum time for which the front end answers RETRY if the agent has refused it, or if it cannot
	// see the socket of the agent without root. The next front end would probably have the same problem.
	refusedWait = 10 * time.Second
)

// A service is the process of one service in master.cf.
type service struct {
	env  master.Environment
	opts master.Options
	log  *master.Log

	deferrals *master.DeferralFile // set by run
}

// newLog returns a log with the format and the destination of the Postfix daemons.
func newLog(env master.Environment, opts master.Options) *master.Log {
	log := &master.Log{Tag: env.LogTag, Process: master.Program, PID: os.Getpid(), PostlogHost: env.PostlogHost}
	if opts.Program != "" {
		log.Process = opts.Process()
	}
	if tag, ok := opts.Parameter("syslog_name"); ok && tag != "" && !strings.Contains(tag, "$") {
		log.Tag = tag
	}
	if env.PostlogPath != "" { // relative to queue_directory, which is also the root directory in a chroot
		log.PostlogPath = filepath.Join("public", filepath.Base(env.PostlogPath))
	}
	log.Open()
	return log
}

func (s *service) warn(text string) { s.log.Print(slog.LevelWarn, text) }

// run serves until the agent ends or master(8) ends this process.
func (s *service) run() error {
	status, sockets, err := master.Inherit(s.env, s.opts)
	if err != nil {
		return err
	}
	defer status.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() { // ends with the process at the latest
		<-status.Done()
		cancel()
	}()
	instance, err := s.askPostfix(ctx)
	if ctx.Err() != nil {
		return nil // master(8) reloads or has ended: an error would make it throttle the service
	}
	if err != nil {
		return err
	}
	hello, err := s.hello(instance)
	if err != nil {
		return err
	}
	s.openDeferralFile(status)
	defer s.deferrals.Close()
	hello.FirstDeferral = s.deferrals.First()

	path := filepath.Join(cmp.Or(s.opts.LongOptions["run-dir"], os.Getenv("POSTRAFT_RUN_DIR"), defaultRunDir), "handoff.sock")
	findCtx, stop := context.WithTimeout(ctx, findAgentTimeout)
	// This process is still root here. The agent accepts sockets from root only.
	agent, findErr := master.FindAgent(findCtx, path, hello, sockets)
	stop()
	if err := status.ReportServed(); err != nil {
		return nil // master(8) has ended
	}
	if findErr != nil {
		// No chroot: WaitForAgent must see the socket of the agent.
		if err := s.dropPrivileges(instance, false); err != nil {
			return err
		}
		if err := s.serveRetry(ctx, path, hello, sockets, findErr); err != nil {
			return err
		}
		if ctx.Err() == nil {
			s.reportDeferrals()
		}
		return nil
	}
	if err := s.dropPrivileges(instance, s.opts.Chroot); err != nil {
		return err
	}
	dial := func() (net.Conn, error) {
		conn, err := s.dialStock()
		if err != nil && status.IsDone() {
			// The reload may have removed the stock service. The error would defer mail, whereas the end of the link makes
			// the client repeat its request to the next process.
			agent.Close()
		}
		return conn, err
	}
	agent.ServeWithDeferrals(ctx, dial, s.warn, s.recordDeferral)
	return nil
}

// serveRetry answers RETRY to all clients until an agent answers at path. Then this process ends, and the next front
// end passes the sockets to the agent.
func (s *service) serveRetry(ctx context.Context, path string, hello *master.Hello, sockets []int, why error) error {
	text := "deferring requests: " + why.Error()
	if !errors.Is(why, master.ErrRefused) {
		text += "; start postraft, or set its run directory in master.cf: postraft_proxymap --run-dir DIR"
	}
	s.warn(text)
	server := proxy.New(proxy.Config{PatternsFile: filepath.Join(filepath.Dir(path), proxy.PatternsFile)})
	svc := &proxy.Service{Name: hello.Service, Write: hello.Write, RetryAll: true, Warn: s.warn}
	svc.Deferred = func() { s.recordDeferral(time.Now()) }
	svc.SetVersion(hello.MailVersion)
	serving, stop := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer stop()
	for _, fd := range sockets {
		ln, err := net.FileListener(os.NewFile(uintptr(fd), "listening socket"))
		if err != nil {
			return fmt.Errorf("accept on descriptor %d: %w", fd, err)
		}
		tasks.Go(func() { server.Serve(serving, ln, svc) })
	}
	if _, err := os.Stat(path); errors.Is(why, master.ErrRefused) || errors.Is(err, fs.ErrPermission) {
		select {
		case <-time.After(refusedWait):
		case <-ctx.Done():
		}
	}
	master.WaitForAgent(ctx, path)
	return nil
}

// dialStock connects to the stock proxymap(8). The path is relative to queue_directory, which is also the working
// directory in a chroot.
func (s *service) dialStock() (net.Conn, error) {
	return net.DialTimeout("unix", filepath.Join("private", s.opts.LongOptions["passthrough"]), time.Second)
}

// dropPrivileges carries out the option -u, and -c if chroot is true.
func (s *service) dropPrivileges(instance proxy.Instance, chroot bool) error {
	var account *master.Account
	if s.opts.Unprivileged {
		a, err := master.LookupAccount(instance.MailOwner)
		if err != nil {
			return err
		}
		account = &a
	}
	root := ""
	if chroot {
		root = instance.QueueDirectory
	}
	return master.DropPrivileges(account, root)
}
