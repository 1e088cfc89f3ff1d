package proxy

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"postraft/dict"
	"postraft/proxy/internal/failover"
	"postraft/proxy/internal/wire"
)

const (
	maxCauses     = 100 // maximum number of different warnings within a minute
	maxLoggedName = 512 // maximum length of a table name in the log, in bytes
	keyBufferSize = 512 // enough for any valid address; a longer key is allocated when it is folded
)

// A session is what the server knows about one client, apart from its socket: its service, and the tables that it has opened. It turns
// requests into replies (request.go), one at a time.
type session struct {
	server  *Server
	service *Service
	pid     int // process ID of the client; 0 if the system does not tell

	tables     openTables
	failover   *failover.Session
	forwarding context.Context  // for requests to the stock service; ends shortly after the server has begun to stop
	counters   *serviceCounters // set once the connection is being served

	keyBuffer [keyBufferSize]byte
	saving    sync.WaitGroup // waits for the goroutines of rememberKind
}

// newSession returns the session of a new client. ctx is that of Serve.
func (l *listener) newSession(ctx context.Context, pid int) *session {
	service := failover.Service{
		Instance:   l.service.Instance,
		Stock:      l.service.Passthrough,
		Timeout:    l.service.timeout(),
		Caches:     &l.service.caches,
		MayForward: l.service.mayForward,
		Go: func(work func(context.Context)) {
			l.running.Go(func() { work(ctx) })
		},
	}
	s := &session{
		server:     l.server,
		service:    l.service,
		pid:        pid,
		failover:   l.server.failover.NewSession(service),
		forwarding: l.forwarding,
	}
	s.tables.session = s
	return s
}

// rememberKind records whether a table is a pattern table. A change is saved in the background, so that an open never waits for the disk.
func (s *session) rememberKind(table string, kind dict.Flags) {
	if mustSave := s.server.patterns.note(table, kind); !mustSave {
		return
	}
	s.saving.Go(func() {
		if err := s.server.patterns.save(); err != nil {
			s.warn("patterns", "", "cannot save the types of the tables, which are needed while the agent is down: %v", err)
		}
	})
}

// noteDeferral calls Service.Deferred if the request is a lookup.
func (s *session) noteDeferral(r *request) {
	if r.Op == wire.Lookup && s.service.Deferred != nil {
		s.service.Deferred()
	}
}

// warn logs a warning, unless the service has had one with the same cause and table within a minute. The text must not contain keys or
// values. Logging may block, so any goroutine but that of the event loop may call warn.
func (s *session) warn(cause, table, format string, args ...any) {
	service := s.service
	if !s.server.warnings.Allow(service.Instance + " " + service.Name + " " + cause + " " + shortened(table)) {
		return
	}
	text := fmt.Sprintf(format, args...)
	s.server.cfg.Logger.Warn(text, "service", service.Name)
	if service.Warn != nil {
		service.Warn(text)
	}
}

// shortened cuts a name that is too long for the log.
func shortened(name string) string {
	if len(name) > maxLoggedName {
		return strings.ToValidUTF8(name[:maxLoggedName], "") + "..."
	}
	return name
}
