package api

// This file defines the kinds of errors. A client receives only the kind of an error and not its Reason, so the kind alone decides the
// exit code of a command. Scripts rely on the names, the exit codes and the HTTP statuses, so none of them may change.

import "net/http"

// A Kind groups errors by what the caller can do about them.
type Kind string

// The kinds of errors.
const (
	NotFound       Kind = "not_found"       // there is no such member, table, entry or token
	NoTable        Kind = "no_table"        // a key was requested from a table that does not exist
	Exists         Kind = "exists"          // the table or token already exists
	Usage          Kind = "usage"           // the request is malformed
	Refused        Kind = "refused"         // the state of the cluster does not allow the request
	BadData        Kind = "bad_data"        // a source text, snapshot, key or value is invalid
	NoAgent        Kind = "no_agent"        // the agent cannot be reached
	Retry          Kind = "retry"           // the request may succeed later; nothing was changed
	Full           Kind = "full"            // the memory limit is reached; nothing was changed
	UnknownOutcome Kind = "unknown_outcome" // the change may or may not have been made
	Denied         Kind = "denied"          // the user or token lacks the permission
	NoToken        Kind = "no_token"        // the token is missing, wrong, expired or revoked
	Changed        Kind = "changed"         // a precondition does not hold; nothing was changed
	Config         Kind = "config"          // the configuration must be corrected
	Internal       Kind = "internal"        // a bug
)

// The exit codes of the postraft command. The codes from 64 on are defined in sysexits.h.
const (
	ExitOK       = 0
	ExitNotFound = 1 // also if a command has found differences
	ExitUsage    = 64
	ExitData     = 65
	ExitNoAgent  = 69
	ExitSoftware = 70
	ExitTempFail = 75
	ExitNoPerm   = 77
	ExitConfig   = 78
)

// A kindSpec says how the errors of one kind are reported.
type kindSpec struct {
	exitCode   int
	httpStatus int
	advice     string // for an error that has no advice of its own; may be empty
}

var kindSpecs = map[Kind]kindSpec{
	NotFound: {exitCode: ExitNotFound, httpStatus: http.StatusNotFound},
	Changed:  {exitCode: ExitNotFound, httpStatus: http.StatusPreconditionFailed},
	Usage:    {exitCode: ExitUsage, httpStatus: http.StatusBadRequest},
	Refused:  {exitCode: ExitUsage, httpStatus: http.StatusConflict},
	BadData:  {exitCode: ExitData, httpStatus: http.StatusUnprocessableEntity},
	Exists:   {exitCode: ExitData, httpStatus: http.StatusConflict},
	NoAgent:  {exitCode: ExitNoAgent, httpStatus: http.StatusInternalServerError},
	Retry:    {exitCode: ExitTempFail, httpStatus: http.StatusServiceUnavailable},
	Full:     {exitCode: ExitTempFail, httpStatus: http.StatusInsufficientStorage},
	Denied:   {exitCode: ExitNoPerm, httpStatus: http.StatusForbidden},
	NoToken:  {exitCode: ExitNoPerm, httpStatus: http.StatusUnauthorized},
	Config:   {exitCode: ExitConfig, httpStatus: http.StatusConflict},

	// A script must not mistake a missing table for a missing key, so the exit code is not ExitNotFound.
	NoTable: {exitCode: ExitData, httpStatus: http.StatusNotFound},

	UnknownOutcome: {
		exitCode:   ExitTempFail,
		httpStatus: http.StatusGatewayTimeout,
		advice:     "check before you repeat it",
	},
	Internal: {
		exitCode:   ExitSoftware,
		httpStatus: http.StatusInternalServerError,
		advice:     "this is a bug; the agent's log may have details",
	},
}

// ExitCode returns the exit code of a command that fails with this kind. It is ExitSoftware for a kind that only a newer agent knows.
func (k Kind) ExitCode() int {
	spec, isKnown := kindSpecs[k]
	if !isKnown {
		return ExitSoftware
	}
	return spec.exitCode
}

// HTTPStatus returns the usual status of a request that fails with this kind. Error.HTTPStatus also considers the reason.
func (k Kind) HTTPStatus() int {
	spec, isKnown := kindSpecs[k]
	if !isKnown {
		return http.StatusInternalServerError
	}
	return spec.httpStatus
}

// DefaultAdvice returns what a command advises if an error of this kind has no advice of its own. It may be empty.
func (k Kind) DefaultAdvice() string {
	return kindSpecs[k].advice
}
