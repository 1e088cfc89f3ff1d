// Package apiv1 serves version 1 of the HTTP API, below /v1/. It translates requests to calls of package
// service, and results and errors to JSON. It makes no decisions about rights or tables itself.
//
// Features add their own endpoints; see WithCore. The endpoints that a token can use are described in openapi.json.
// See package api for the protocol.
package apiv1

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/server/gate"
	"postraft/ops/service/auth"
)

// An Endpoint consists of what the gate must do for a request, and the handler that then serves it.
type Endpoint struct {
	Policy gate.Policy
	handle handler
}

// Endpoints are keyed by their patterns for http.ServeMux.
type Endpoints map[string]Endpoint

// JSON returns an endpoint that replies with the result of a function.
func JSON[T any](policy gate.Policy, handle func(r *gate.Request) (T, error)) Endpoint {
	return Endpoint{Policy: policy, handle: withResult(handle)}
}

// WithCore returns the endpoints of the core together with those of some features.
func WithCore(features ...Endpoints) Endpoints {
	all := endpoints()
	for _, feature := range features {
		maps.Copy(all, feature)
	}
	return all
}

func endpoints() Endpoints {
	var (
		anyToken       = gate.Policy{Needs: auth.Authenticated}
		anyTokenFresh  = gate.Policy{Needs: auth.Authenticated, Fresh: true}
		anyUpload      = gate.Policy{Needs: auth.WriteSomething, Stream: true}
		searchKeys     = gate.Policy{Needs: auth.Authenticated, Fresh: true, AboutKeys: true}
		reader         = gate.Policy{Needs: auth.ReadTable, Fresh: true}
		follower       = gate.Policy{Needs: auth.ReadTable, Fresh: true, Endless: true}
		readerOfKeys   = gate.Policy{Needs: auth.ReadTable, Fresh: true, AboutKeys: true}
		readerUpload   = gate.Policy{Needs: auth.ReadTable, Fresh: true, Stream: true}
		writer         = gate.Policy{Needs: auth.WriteTable}
		writerUpload   = gate.Policy{Needs: auth.WriteTable, Stream: true}
		manager        = gate.Policy{Needs: auth.ManageTables}
		admin          = gate.Policy{Needs: auth.ManageTokens}
		adminFresh     = gate.Policy{Needs: auth.ManageTokens, Fresh: true}
		operator       = gate.Policy{Needs: auth.OperatorOnly}
		operatorFresh  = gate.Policy{Needs: auth.OperatorOnly, Fresh: true}
		operatorUpload = gate.Policy{Needs: auth.OperatorOnly, Stream: true}
	)
	return Endpoints{
		"GET /v1/openapi.json": {anyToken, withResult(getOpenAPI)},
		"GET /v1/status":       {anyToken, withResult(getStatus)},
		"GET /v1/members":      {anyToken, withResult(listMembers)},

		"GET /v1/tables":                  {anyTokenFresh, withResult(listTables)},
		"GET /v1/purposes":                {anyToken, withResult(listPurposes)},
		"GET /v1/tables/{table}":          {reader, getTable},
		"PUT /v1/tables/{table}":          {writerUpload.WithDryRun(), withResult(importTable)},
		"PATCH /v1/tables/{table}":        {manager.WithDryRun(), setTable},
		"DELETE /v1/tables/{table}":       {manager.WithDryRun(), dropTable},
		"POST /v1/tables/{table}/diff":    {readerUpload.WithDryRun(), diffTable},
		"POST /v1/tables/{table}/restore": {writer.WithDryRun(), withResult(restoreTable)},
		"GET /v1/tables/{table}/watch":    {follower, watchTable},
		"GET /v1/tables/{table}/steps":    {follower, streamSteps},

		"GET /v1/tables/{table}/entries":             {reader, listEntries},
		"POST /v1/tables/{table}/entries":            {readerOfKeys.WithDryRun(), withResult(lookUpKeys)},
		"GET /v1/tables/{table}/entries/{key...}":    {reader, withResult(getEntry)},
		"PUT /v1/tables/{table}/entries/{key...}":    {writer.WithDryRun(), putEntry},
		"PATCH /v1/tables/{table}/entries/{key...}":  {writer.WithDryRun(), editMembers},
		"DELETE /v1/tables/{table}/entries/{key...}": {writer.WithDryRun(), deleteEntry},

		"GET /v1/history":                {anyTokenFresh, listChanges},
		"GET /v1/tables/{table}/history": {reader, withResult(getHistory)},
		"POST /v1/tables/{table}/undo":   {writer.WithDryRun(), withResult(undoEntry)},
		"POST /v1/undo":                  {anyToken.WithDryRun(), withResult(undoChange)},

		"GET /v1/find":   {searchKeys, withResult(findEntries)},
		"POST /v1/apply": {anyUpload.WithDryRun(), withResult(applyDirectory)},
		"POST /v1/batch": {anyToken.WithDryRun(), withResult(applyBatch)},

		"GET /v1/tokens":           {adminFresh, withResult(listTokens)},
		"POST /v1/tokens":          {admin, withResult(createToken)},
		"PATCH /v1/tokens/{name}":  {admin, withResult(editToken)},
		"DELETE /v1/tokens/{name}": {admin, withoutResult(revokeToken)},

		"GET /v1/tables/{table}/uses": {manager, withResult(getTableUses)},
		"POST /v1/commands":           {manager.WithDryRun(), alterTable},

		"POST /v1/join":              {operator, withoutResult(joinCluster)},
		"POST /v1/leave":             {operator, withoutResult(leaveCluster)},
		"DELETE /v1/members/{name}":  {operator, withoutResult(removeMember)},
		"POST /v1/leader":            {operator, withoutResult(transferLeader)},
		"POST /v1/keyring":           {operator, withResult(operateKeyring)},
		"GET /v1/sources":            {operator, withResult(listSources)},
		"POST /v1/sources/{table}":   {operatorFresh.WithDryRun(), syncSource},
		"DELETE /v1/sources/{table}": {operator, withoutResult(forgetSource)},
		"GET /v1/configuration":      {operator, withResult(getConfiguration)},
		"POST /v1/imports":           {operatorUpload, withResult(importTogether)},
		"POST /v1/reload":            {operator, withoutResult(reloadAgent)},
		"GET /v1/snapshot":           {operatorFresh, saveSnapshot},
		"PUT /v1/snapshot":           {operatorUpload.WithDryRun(), restoreSnapshot},
		"POST /v1/snapshot/diff":     {operatorUpload.WithDryRun(), withResult(diffSnapshot)},
	}
}

// NewHandler returns the handler for all paths below /v1/.
func NewHandler(g *gate.Gate, all Endpoints) http.Handler {
	mux := http.NewServeMux()
	for pattern, e := range all {
		mux.Handle(pattern, serveEndpoint(g, e))
	}

	// ServeMux would answer unknown paths and methods itself, but without authentication or a problem document.
	rejected := gate.Policy{Needs: auth.Authenticated, Stream: true, DryRun: true}
	mux.Handle("/v1/", serveEndpoint(g, Endpoint{Policy: rejected, handle: rejectPath}))
	for path, methods := range methodsByPath(all) {
		mux.Handle(path, serveEndpoint(g, Endpoint{Policy: rejected, handle: rejectMethod(methods)}))
	}
	return mux
}

// serveEndpoint returns the HTTP handler that passes requests through the gate to an endpoint's handler.
func serveEndpoint(g *gate.Gate, e Endpoint) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, httpReq *http.Request) {
		w.Header().Set(api.VersionHeader, api.Version)
		w.Header().Set(api.FeaturesHeader, api.FeatureDryRun+", "+api.FeatureNotes+", "+api.FeatureApply+", "+api.FeatureApplyMerge)
		r := g.NewRequest(w, httpReq)
		err := g.Serve(r, e.Policy, func() error { return e.handle(r) })
		if err != nil {
			writeProblem(r, err)
		}
	})
}

func methodsByPath(all Endpoints) map[string][]string {
	methods := map[string][]string{}
	for pattern := range all {
		method, path, _ := strings.Cut(pattern, " ")
		methods[path] = append(methods[path], method)
		if method == http.MethodGet {
			methods[path] = append(methods[path], http.MethodHead)
		}
	}
	return methods
}

func rejectPath(r *gate.Request) error {
	return api.Errorf(api.Usage, "%s %s is not part of version %s of the API", r.Method, r.URL.Path, api.Version)
}

// rejectMethod returns the handler for the unsupported methods of a path.
func rejectMethod(supported []string) handler {
	allow := strings.Join(slices.Sorted(slices.Values(supported)), ", ")
	return func(r *gate.Request) error {
		r.Writer.Header().Set("Allow", allow)
		err := api.Errorf(api.Usage, "%s allows %s, not %s", r.URL.Path, allow, r.Method)
		return gate.WithStatus(err, http.StatusMethodNotAllowed)
	}
}
