package main

// Without an agent, the front end runs the proxymap server itself. Other table types go to the stock service as always. Raft tables
// are answered from the standby copy if master.cf has --standby, and otherwise with RETRY. With that option, verify(8) and postscreen(8)
// get empty caches in the memory of this process, so they probe addresses and test clients again.
//
// The process opens its files as root, drops its privileges, and only then parses the copy. The agent accepts sockets from root
// only, so this process exits when the agent is back, and the next one hands the sockets over.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/dict/fallback"
	"postraft/fsm/standby"
	"postraft/proxy"
	"postraft/proxy/copylag"
	"postraft/proxy/master"
)

// refusedWait is the minimum time for which the front end serves alone if the agent has refused it, or if it cannot see the socket
// of the agent without root. The next front end would probably have the same problem.
const refusedWait = 10 * time.Second

// wantsStandby reports whether this service answers from the standby copy. proxywrite does not, because the copy has no caches and
// cannot change.
func (s *service) wantsStandby() bool {
	return s.opts.Standby && !s.hello.Write
}

// hasStandbyCopy reports whether the agent has left a standby copy, intact or not.
func (s *service) hasStandbyCopy() bool {
	_, err := os.Lstat(standby.Path(s.dataDir()))
	return err == nil
}

// serveAlone answers clients until an agent can, or until ctx ends. why is the reason that no agent has taken the sockets.
func (s *service) serveAlone(ctx context.Context, sockets []int, why error) error {
	var lags *lagRecorder
	if s.wantsStandby() {
		lags = &lagRecorder{tracker: copylag.NewStandbyTracker(), file: s.openLagFile(), outage: s.beginOutage()}
		defer lags.close()
	}
	server, err := s.newOwnServer(why, lags)
	if err != nil {
		return err
	}
	if lags != nil {
		stopRecording := lags.start(s.warnOfLagFile)
		defer stopRecording()
	}
	ctx, exit := s.untilOutdated(ctx)
	defer exit()
	svc := s.newOwnService(exit)
	stock := &proxy.Stock{
		Dial:     func(context.Context) (net.Conn, error) { return s.dialStock() },
		Announce: svc.Announce,
	}
	defer stock.Close()
	svc.Passthrough = stock

	listeners, err := listen(sockets)
	if err != nil {
		return err
	}
	var serving sync.WaitGroup
	for _, listener := range listeners {
		serving.Go(func() { server.Serve(ctx, listener, svc) })
	}
	s.awaitAgent(ctx, why)
	exit()
	serving.Wait()
	return nil
}

func listen(sockets []int) ([]net.Listener, error) {
	var listeners []net.Listener
	for _, fd := range sockets {
		listener, err := net.FileListener(os.NewFile(uintptr(fd), "listening socket"))
		if err != nil {
			return nil, fmt.Errorf("accept on descriptor %d: %w", fd, err)
		}
		listeners = append(listeners, listener)
	}
	return listeners, nil
}

// newOwnServer drops the privileges of the process, loads the standby copy if it is wanted, and logs what Postfix can expect. lags is
// nil unless the copy is wanted.
func (s *service) newOwnServer(why error, lags *lagRecorder) (*proxy.Server, error) {
	stored := openStandbyFile(s.dataDir())
	defer stored.close()

	// There is no chroot, because awaitAgent must see the socket of the agent.
	if err := s.dropPrivileges(noChroot); err != nil {
		return nil, err
	}
	if s.opts.Chroot {
		s.log.print(slog.LevelInfo, "running outside the chroot jail until the agent is back, because its socket is not visible from there")
	}

	tables := unavailableTables(errors.New("the agent is down"))
	var caches *proxy.CacheBuffer
	var tracker *copylag.Tracker
	switch {
	case s.wantsStandby():
		tables = stored.load(s.env.ConfigDir)
		tables.originals = s.loadOriginals(stored)
		if err := lags.load(tables.standIns()); err != nil {
			s.warnOfLagFile(err)
		}
		tracker = lags.tracker
		outage := lags.outage
		outage.Outage = tables.describe(outage.Since)
		outage.Behind = lags.describeBehind()
		s.warnIfUnrecorded("the standby", outage.Save())
		s.warn(outage.String() + "; " + withAdvice(why))
	case s.opts.Standby:
		caches = proxy.NewCacheBuffer(nil, proxy.DefaultCacheBufferBytes)
		s.warn("starting with empty, local caches for verify(8) and postscreen(8), and deferring other updates of raft tables: " +
			withAdvice(why))
	default:
		s.warn("deferring requests for raft tables: " + withAdvice(why))
	}
	server := proxy.New(proxy.Config{
		Tables:           tables,
		Misses:           tables,
		Domains:          tables,
		Catalog:          tables,
		Lags:             tracker,
		Caches:           caches,
		PatternsFile:     filepath.Join(s.runDir(), proxy.PatternsFile),
		PatternsReadOnly: true,
	})

	// An alias must never reach the stock service, which would answer from the file that a raft table has replaced.
	aliases, err := proxy.LoadAliases(s.runDir())
	if err != nil {
		aliases = stored.settings().Aliases // A reboot empties the run directory.
	}
	server.SetAliases(aliases)
	return server, nil
}

// loadOriginals returns the SQL and LDAP tables that answer for raft tables while their servers work.
func (s *service) loadOriginals(stored standbyFile) fallback.Originals {
	originals, err := proxy.LoadOriginals(s.runDir())
	if err != nil {
		return stored.settings().Originals // A reboot empties the run directory.
	}
	return originals
}

// withAdvice returns the text of an error of master.FindAgent, and what to do about it.
func withAdvice(why error) string {
	if errors.Is(why, master.ErrRefused) || errors.Is(why, master.ErrNotReady) {
		return why.Error()
	}
	return why.Error() + "; start postraft, or set its run directory in master.cf: postraft_proxymap --run-dir DIR"
}

// newOwnService returns the service as the agent would configure it, without a Passthrough. exit makes this process finish.
func (s *service) newOwnService(exit func()) *proxy.Service {
	svc := proxy.NewService(s.hello)
	svc.Warn = s.warn
	svc.Deferred = func() { s.recordDeferral(time.Now()) }
	if s.opts.Verbose {
		svc.LogRequest = s.log.printRequest
	}
	svc.RefreshApproval = func() bool {
		if s.mainCf.version() == s.mainCf.atStart {
			return false
		}
		exit()
		return true
	}
	return svc
}

// awaitAgent returns when the next front end should try to reach the agent, or when ctx ends.
func (s *service) awaitAgent(ctx context.Context, why error) {
	_, err := os.Stat(s.handoffPath())
	isHidden := errors.Is(err, fs.ErrPermission)
	if isHidden || errors.Is(why, master.ErrRefused) {
		wait.Sleep(ctx, refusedWait)
	}
	if s.hello.Standby {
		master.WaitForReadyAgent(ctx, s.handoffPath())
	} else {
		master.WaitForAgent(ctx, s.handoffPath())
	}
	if s.wantsStandby() && !isHidden && ctx.Err() == nil {
		s.log.print(slog.LevelInfo, "the agent is back, so the standby ends")
	}
}
