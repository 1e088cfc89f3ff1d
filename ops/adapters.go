package ops

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/ops/agent"
	"postraft/ops/api"
	"postraft/ops/internal/server"
	"postraft/ops/internal/service"
	"postraft/ops/sourcesync"
	"postraft/ops/tables"
)

// The successors of the types in this file take a service where these take a node, so they need adapters instead of
// aliases.

// ServerConfig is the configuration of a Server.
type ServerConfig struct {
	Path   string // of the socket
	Node   tables.Node
	Status func() Status // must not block
	Logger *slog.Logger

	MaxUpload int64         // limit for the body of a remote request; 0 means 256 MiB
	Silence   time.Duration // after which a silent remote client is disconnected; 0 means one minute
	Sources   *Sources      // nil means none
	Postfix   *Postfix      // nil means the default instance
}

// A Server serves the API and the console.
type Server struct {
	ServerConfig
	server *server.Server
}

// Listen creates the admin socket. Shutdown closes it.
func Listen(cfg ServerConfig) (*Server, error) {
	if cfg.Sources == nil {
		cfg.Sources = &Sources{}
	}
	core := service.Config{Node: cfg.Node.Node, Sources: cfg.Sources.syncer(), Logger: cfg.Logger, Status: cfg.Status}
	config := agent.NewServerConfig(core, cfg.Postfix)
	config.SocketPath = cfg.Path
	config.MaxUpload = cfg.MaxUpload
	config.Silence = cfg.Silence
	inner, err := server.Listen(config)
	if err != nil {
		return nil, err
	}
	return &Server{ServerConfig: cfg, server: inner}, nil
}

// Serve serves the admin socket until Shutdown is called.
func (s *Server) Serve() error {
	return s.server.Serve()
}

// ServeRemote serves a listener from ListenTLS until Shutdown is called.
func (s *Server) ServeRemote(ln net.Listener) error {
	return s.server.ServeRemote(ln)
}

// Shutdown stops accepting requests and waits for those in progress.
func (s *Server) Shutdown(ctx context.Context) error {
	return s.server.Shutdown(ctx)
}

// Sources is the predecessor of sourcesync.Syncer. Its fields must not change once a method has been called.
type Sources struct {
	List     []SourceTable
	Logger   *slog.Logger
	Warnings *Warnings

	ConfigDir    string
	CompareEvery time.Duration

	once  sync.Once
	inner *sourcesync.Syncer
}

func (s *Sources) syncer() *sourcesync.Syncer {
	s.once.Do(func() {
		s.inner = sourcesync.New(sourcesync.Config{
			Tables:           s.List,
			Logger:           s.Logger,
			Warnings:         s.Warnings,
			PostfixConfigDir: s.ConfigDir,
			CompareEvery:     s.CompareEvery,
		})
	})
	return s.inner
}

func (s *Sources) serviceFor(n tables.Node) *service.Service {
	return agent.NewServerConfig(service.Config{Node: n.Node, Sources: s.syncer(), Logger: s.Logger}, nil).Service
}

// Lead synchronizes all tables until ctx ends with the leadership.
func (s *Sources) Lead(ctx context.Context, n tables.Node) {
	s.syncer().Lead(ctx, s.serviceFor(n))
}

// Run exchanges configurations with the leader until ctx ends.
func (s *Sources) Run(ctx context.Context, n tables.Node) {
	s.syncer().Run(ctx, n.Node)
}

// Sync synchronizes one table now.
func (s *Sources) Sync(ctx context.Context, n tables.Node, table string, opts tables.ImportOptions,
	rows *atomic.Int64) (tables.ImportResult, error) {
	result, err := s.syncer().Sync(ctx, s.serviceFor(n), table, opts, rows)
	return result.ImportReport(), err
}

// States returns the state of each source, or nil if this node is not the leader.
func (s *Sources) States() []SourceState {
	return s.syncer().States()
}

// AskLeader returns the leader's States.
func (s *Sources) AskLeader(ctx context.Context, n tables.Node) ([]SourceState, error) {
	return s.syncer().LeaderStates(ctx, n.Node)
}

// Answer is the leader's side of AskLeader.
func (s *Sources) Answer(n *cluster.Node, from string, settings []byte) []byte {
	return s.syncer().Answer(n, from, settings)
}

// CheckWrite returns an error if the table is synchronized from a source, unless force is set.
func (s *Sources) CheckWrite(table string, force bool) error {
	source, owned := s.syncer().SourceOf(table)
	if force || !owned {
		return nil
	}
	refusal := api.Errorf(api.Refused, "table %s is synchronized from %s, which would undo the change within %s",
		table, source.Source, source.Every)
	return api.ForOperator(refusal.Because(api.ReasonSourceOwned))
}
