package gate

import (
	"errors"
	"log/slog"
	"net/http"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/service/auth"
)

// A statusError overrides the HTTP status of an error without changing its kind.
type statusError struct {
	error
	status int
}

// Unwrap returns the original error.
func (e *statusError) Unwrap() error {
	return e.error
}

// WithStatus returns err with an HTTP status other than that of its kind. The kind is kept, and with it the
// exit code of a command.
func WithStatus(err error, status int) error {
	return &statusError{error: err, status: status}
}

// StatusOf returns the HTTP status for a non-nil error.
func StatusOf(err error) int {
	if override, ok := errors.AsType[*statusError](err); ok {
		return override.status
	}
	return api.Classify(err).HTTPStatus()
}

// log records the outcome of a request. It logs the route instead of the path, which may contain a key.
func (g *Gate) log(r *Request, policy Policy, err error) {
	logger := g.config.Logger.With("request", r.Pattern)
	if user, isLocal := r.localUser(); isLocal {
		logger = logger.With("uid", user.UID)
	} else {
		logger = logger.With("from", r.RemoteAddr)
	}
	token, hasToken := r.Session.Caller().Token()
	if hasToken {
		logger = logger.With("token", token.Name)
	}
	// An anonymous client must not be able to write text of its choice to the log.
	if !r.Session.Caller().IsAnonymous() && dict.CheckTableName(r.Table) == nil {
		logger = logger.With("table", r.Table)
	}

	if err == nil {
		level := slog.LevelDebug
		if hasToken && isAudited(r, policy) {
			level = slog.LevelInfo
		}
		logger.Log(r.Context(), level, "request served")
		return
	}

	classified := api.Classify(err)
	kind := classified.Kind
	level := failureLevel(kind)
	if classified.Reason == api.ReasonMemoryBudget || classified.Reason == api.ReasonTooManyRequests {
		level = slog.LevelWarn
	}
	logger = logger.With("kind", kind)
	// The errors that are logged at debug level can quote a key.
	if level != slog.LevelDebug {
		logger = logger.With("err", err)
	}
	logger.Log(r.Context(), level, "request failed")
}

// isAudited reports whether a successful request with a token belongs in the ordinary log. That is the case
// if it may have changed something, or if it concerns tokens.
func isAudited(r *Request, policy Policy) bool {
	switch policy.Needs {
	case auth.ReadTable:
		return false
	case auth.Authenticated:
		return r.Method == http.MethodPost
	default:
		return true
	}
}

func failureLevel(kind api.Kind) slog.Level {
	switch kind {
	case api.Internal:
		return slog.LevelError
	case api.Denied, api.NoToken:
		return slog.LevelWarn
	case api.NotFound, api.NoTable, api.Exists, api.BadData, api.Usage, api.Changed:
		return slog.LevelDebug // the caller's own mistake
	default:
		return slog.LevelInfo
	}
}
