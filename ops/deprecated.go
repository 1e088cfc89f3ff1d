package ops

// This file keeps the names that programs written against version 1.1 use. Nothing in this module imports them.

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/source"
	"postraft/ops/agent"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/access/apicert"
	"postraft/ops/internal/autosave"
	"postraft/ops/internal/feature/database/sourcesync"
	"postraft/ops/internal/feature/mirror"
	"postraft/ops/internal/feature/watchedfiles/filewatch"
	"postraft/ops/internal/fsutil"
	"postraft/ops/internal/relays/mta"
	"postraft/ops/internal/server"
	"postraft/ops/internal/service"
	"postraft/ops/internal/task"
	"postraft/ops/keyring"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/postcmd"
)

// Constants that have moved to package api.
const (
	DefaultRunDir = api.DefaultRunDir
	AdminSocket   = api.AdminSocket
	AskedWith     = api.ResetMarkPrefix

	NotFound       = api.NotFound
	NoTable        = api.NoTable
	Exists         = api.Exists
	Usage          = api.Usage
	Refused        = api.Refused
	BadData        = api.BadData
	NoAgent        = api.NoAgent
	Retry          = api.Retry
	Full           = api.Full
	UnknownOutcome = api.UnknownOutcome
	Denied         = api.Denied
	NoToken        = api.NoToken
	Changed        = api.Changed
	Config         = api.Config
	Internal       = api.Internal
)

// Types that have moved to package api.
type (
	Alias            = api.Alias
	BatchChange      = api.BatchChange
	CertificateState = api.CertificateState
	Error            = api.Error
	Importer         = api.Importer
	Kind             = api.Kind
	MirrorState      = api.MirrorState
	SnapshotState    = api.SnapshotState
	SourceState      = api.SourceState
	Status           = api.Status
	TableUse         = api.TableUse
	TableUses        = api.TableUses
	Token            = api.Token
	Value            = api.Value
)

// Types that have moved to other public packages.
type (
	ChangeLimit = client.ChangeLimit
	Client      = client.Client
	FileWatch   = filewatch.Watcher
	RemoteCheck = sourcesync.RemoteCheck
	SourceTable = sourcesync.Table
)

// Types that are now internal to the agent.
type (
	AutoSnapshots   = autosave.Saver
	Certificate     = apicert.Certificate
	Mirror          = mirror.Mirror
	MirrorNode      = mirror.NodeSource
	MirrorSource    = mirror.Source
	Postfix         = mta.Host
	PostfixSettings = mta.Settings
	SnapshotSource  = autosave.Source
	Warnings        = task.Warnings
)

// Errorf calls api.Errorf.
func Errorf(kind Kind, format string, args ...any) *Error {
	return api.Errorf(kind, format, args...)
}

// Classify calls api.ForOperator.
func Classify(err error) *Error {
	return api.ForOperator(err)
}

// NobodyLeft returns the error for a replacement that would leave an alias without recipients.
func NobodyLeft(r tables.Replaced) error {
	return api.ForOperator(&tables.Refusal{Reason: tables.ErrEmptyAlias, Text: r.Refused})
}

// NewStatus calls api.NewStatus.
func NewStatus(n tables.Node) Status {
	return api.NewStatus(n)
}

// UsesHere returns the JSON of api.LocalTableUses.
func UsesHere(node, table string, counts proxy.Counts) []byte {
	encoded, _ := json.Marshal(api.LocalTableUses(node, table, counts)) // cannot fail for this type
	return encoded
}

// NewClient calls client.New.
func NewClient(path string, timeout time.Duration) *Client {
	return client.New(path, timeout)
}

// NewRemoteClient calls client.NewRemote.
func NewRemoteClient(url, token, fingerprint string, timeout time.Duration) *Client {
	return client.NewRemote(url, token, fingerprint, timeout)
}

// ParsePercent calls client.ParsePercent.
func ParsePercent(text string) (float64, error) {
	return client.ParsePercent(text)
}

// CheckKeyring calls keyring.Check.
func CheckKeyring(self string, members []keyring.Member, do, key string, force bool) error {
	return keyring.Check(self, members, do, key, force)
}

// CompareSecretFile calls keyring.CompareFile.
func CompareSecretFile(m keyring.Member) (state, next string) {
	return keyring.CompareFile(m)
}

// CheckRemote calls sourcesync.CheckRemote.
func CheckRemote(ctx context.Context, from source.Source) ([]RemoteCheck, error) {
	return sourcesync.CheckRemote(ctx, from)
}

// PostmapFinder calls sourcesync.PostmapFinder.
func PostmapFinder(postfix postcmd.Postfix) source.Finder {
	return sourcesync.PostmapFinder(postfix)
}

// SourceError calls sourcesync.ClassifyError.
func SourceError(err error) error {
	return sourcesync.ClassifyError(err)
}

// CheckMirror returns an error unless a Mirror can write tables of the target's type.
func CheckMirror(target dict.Name) error {
	return mirror.CheckTarget(target)
}

// CheckWritable returns an error if this process cannot create files in a directory.
func CheckWritable(dir string) error {
	return fsutil.CheckWritable(dir)
}

// ReadOnlyError returns the error for a directory that is read-only for the agent.
func ReadOnlyError(dir string) error {
	return fsutil.ReadOnlyError(dir)
}

// ListenUnix listens on a unix stream socket with the given mode.
func ListenUnix(path string, mode os.FileMode) (net.Listener, error) {
	return fsutil.ListenUnix(path, mode)
}

// ListenTLS opens a listener for Server.ServeRemote.
func ListenTLS(ctx context.Context, address string, c Certificate) (net.Listener, error) {
	return server.ListenTLS(ctx, address, c)
}

// OwnCertificate returns the self-signed certificate in a data directory.
func OwnCertificate(dir string) Certificate {
	return apicert.SelfSigned(dir)
}

// The successors of the following types take a service where these take a node, so they need adapters instead of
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
