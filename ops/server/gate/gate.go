// Package gate does what every HTTP request needs before a front end handles it: it authenticates the
// caller, applies the limits on size and time, waits for current tables, and logs the outcome.
//
// The gate rejects a caller without the right that an endpoint names before any body is read. That is an
// early exit only. Package service checks every operation again.
package gate

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/host/loginuser"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

// Config is the configuration of a Gate. All fields but Proxy are required.
type Config struct {
	Service *service.Service
	Logger  *slog.Logger
	Proxy   *ProxyLogin // nil means that no proxy may name a person

	// These limits apply only to remote requests.
	MaxUpload int64         // size of the body, in bytes
	Silence   time.Duration // time without any progress of the transfer
}

// A Gate admits HTTP requests. It is safe for concurrent use.
type Gate struct {
	config Config

	// streams is canceled by StopStreams.
	streams     context.Context
	stopStreams context.CancelFunc
}

// New returns a Gate.
func New(config Config) *Gate {
	g := &Gate{config: config}
	g.streams, g.stopStreams = context.WithCancel(context.Background())
	return g
}

// StopStreams cancels the contexts of Request.StreamContext, so that a shutdown need not wait for
// requests that would never end by themselves.
func (g *Gate) StopStreams() {
	g.stopStreams()
}

// A Policy says what the gate must do for the requests of one endpoint.
type Policy struct {
	// Needs is the right that the caller must have, for the request's table if it is about one.
	Needs auth.Right

	// Fresh makes the gate wait until the tables include every acknowledged write. The query parameters
	// "local" and "consistent" modify that.
	Fresh bool

	// Stream leaves the body for the handler to read. Otherwise it is read into Request.Payload.
	Stream bool

	// Endless says that the reply is a stream which only the client ends.
	Endless bool

	// AboutKeys says that the endpoint deals with keys even if the request has no Key. For such requests
	// a missing table is api.NoTable, to tell it from a missing key. For all others it is api.NotFound.
	AboutKeys bool

	// DryRun says that a request with the query parameter "dry_run" changes nothing: the handler honours it, or never makes a
	// change. Without DryRun, the gate rejects the parameter with every method but GET and HEAD.
	DryRun bool
}

// WithDryRun returns the policy with DryRun set.
func (p Policy) WithDryRun() Policy {
	p.DryRun = true
	return p
}

type localUserKey struct{}

// A LocalUser is the peer of a connection to the admin socket.
type LocalUser struct {
	UID int
	PID int // 0 if the system does not tell
}

// WithLocalUser marks the requests of a connection as coming from a user of this host. All other requests
// need a token.
func WithLocalUser(ctx context.Context, user LocalUser) context.Context {
	return context.WithValue(ctx, localUserKey{}, user)
}

// Serve admits a request, calls handle, and logs the outcome. If it returns an error, the front end must
// send that as the reply.
func (g *Gate) Serve(r *Request, policy Policy, handle func() error) error {
	err := g.admitAndHandle(r, policy, handle)
	err = r.memoryRefusal(err)
	if err != nil && r.transfer != nil && r.transfer.stalled && !api.HasKind(err, api.UnknownOutcome) {
		// Whatever the handler made of the truncated body, this is the real cause.
		err = errUploadTimeout
	}
	if api.HasKind(err, api.NoTable) && r.Key == nil && !policy.AboutKeys {
		notFound := *api.Classify(err)
		notFound.Kind = api.NotFound
		err = &notFound
	}
	g.log(r, policy, err)
	return err
}

func (g *Gate) admitAndHandle(r *Request, policy Policy, handle func() error) error {
	if err := g.authenticate(r); err != nil {
		return err
	}
	if err := authorize(r, policy); err != nil {
		return err
	}
	if err := checkDryRun(r, policy); err != nil {
		return err
	}
	ignored, err := checkParameters(r)
	if err != nil {
		return err
	}
	end, err := r.applyLimits(policy)
	if err != nil {
		return err
	}
	defer end()

	if err := r.rejectPartialBody(); err != nil {
		return err
	}

	stop := r.startTimeout()
	defer stop()
	// Reading the body also tells a client that waits for "100 Continue" that the request is accepted.
	if !policy.Stream {
		if err := r.readPayload(); err != nil {
			return err
		}
	}
	if policy.Fresh {
		warnings, err := r.Session.AwaitCurrent(r.Context(), r.freshness())
		if err != nil {
			return err
		}
		// Replies to reads have this header even if it is empty.
		r.Writer.Header().Set(api.WarningHeader, api.JoinWarnings(warnings))
	}
	r.SetWarnings(ignored)
	return handle()
}

// authenticate sets the session of a request. For a remote caller, it also replaces the tight limits for
// anonymous connections by those for a known token.
func (g *Gate) authenticate(r *Request) error {
	if user, isLocal := r.localUser(); isLocal {
		if user.UID != 0 && user.UID != os.Geteuid() {
			return api.Errorf(api.Denied, "user %d is not allowed to manage this agent", user.UID).Advise("run it as root or as the user of the agent")
		}
		name := ""
		if !r.IsRead() {
			name = loginuser.Of(user.PID, user.UID, r.Header.Get(api.UserHeader))
		}
		r.Session = g.config.Service.Session(auth.OperatorNamed(name))
		return nil
	}

	caller, err := g.identify(r)
	if err != nil {
		return err
	}
	r.Session = g.config.Service.Session(caller)
	r.Writer.Header().Del("Connection")
	r.transfer = newTransfer(r.Writer, r.Body, g.config.Silence)
	r.Body = http.MaxBytesReader(r.Writer, r.transfer, g.config.MaxUpload)
	r.Writer = r.transfer
	return nil
}

// authorize checks the endpoint's right, and the table and key that the request names.
func authorize(r *Request, policy Policy) error {
	if r.Table != "" {
		if err := dict.CheckTableName(r.Table); err != nil {
			return err
		}
	}
	if err := r.Session.Require(policy.Needs, r.Table); err != nil {
		return err
	}
	if r.Table != "" && len(r.Key) > 0 {
		return r.Session.RequireKey(r.Table, r.Key)
	}
	return nil
}

// checkDryRun rejects a dry run that the endpoint would ignore, because the caller expects that nothing is changed.
func checkDryRun(r *Request, policy Policy) error {
	if policy.DryRun || r.IsRead() || !r.Flag("dry_run") {
		return nil
	}
	return api.Errorf(api.Usage, "%s does not support dry_run", r.Pattern).Advise("nothing was changed")
}
