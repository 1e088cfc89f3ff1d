package ops

import "encoding/json"

// An endpoint answers one kind of request.
type endpoint struct {
	needs  right
	newest bool // the tables must have every change that was answered before
	stream bool // answer reads the body
	answer func(c *call) (result any, err error)

	// domains says that answer shows and changes only what Token.seesKey allows. Otherwise a token for domains is refused.
	domains bool
}

// written is the result of an endpoint that has written its reply.
type written struct{}

// endpoints returns all endpoints of the API, by their patterns for http.ServeMux. openapi.json describes them.
func (s *Server) endpoints() map[string]endpoint {
	describe := func(*call) (any, error) { return json.RawMessage(openAPI), nil }
	status := func(c *call) (any, error) { return s.visibleStatus(c), nil }
	members := func(c *call) (any, error) { return c.node.Members(c.Context()) }
	remove := func(c *call) (any, error) { return nil, s.Node.Remove(c.Context(), c.PathValue("name")) }
	lead := func(c *call) (any, error) { return nil, s.Node.TransferLeader(c.Context(), c.query("name")) }
	sources := func(c *call) (any, error) { return s.Sources.AskLeader(c.Context(), s.Node) }
	return map[string]endpoint{
		"/v1/": {needs: anyToken, domains: true, stream: true, answer: func(c *call) (any, error) {
			return nil, Errorf(Usage, "%s %s is not part of version %s of the API", c.Method, c.URL.Path, apiVersion)
		}},
		"GET /v1/openapi.json": {needs: anyToken, domains: true, answer: describe},
		"GET /v1/status":       {needs: anyToken, domains: true, answer: status},
		"GET /v1/members":      {needs: anyToken, domains: true, answer: members},

		"GET /v1/history":                 {needs: anyToken, domains: true, newest: true, answer: s.listChanges},
		"GET /v1/tables":                  {needs: anyToken, domains: true, newest: true, answer: s.listTables},
		"GET /v1/tables/{table}":          {needs: readTable, domains: true, newest: true, answer: s.getTable},
		"PUT /v1/tables/{table}":          {needs: writeTable, domains: true, stream: true, answer: s.importTable},
		"POST /v1/tables/{table}/diff":    {needs: readTable, domains: true, newest: true, stream: true, answer: s.diff},
		"POST /v1/tables/{table}/restore": {needs: writeTable, domains: true, answer: s.restoreVersion},
		"POST /v1/tables/{table}/undo":    {needs: writeTable, domains: true, answer: s.undo},
		"GET /v1/tables/{table}/history":  {needs: readTable, domains: true, newest: true, answer: s.history},
		"GET /v1/tables/{table}/uses":     {needs: operator, answer: s.tableUses},
		"GET /v1/tables/{table}/watch":    {needs: readTable, domains: true, newest: true, answer: s.watch},
		"GET /v1/tables/{table}/steps":    {needs: readTable, domains: true, newest: true, answer: s.steps},

		"GET /v1/tables/{table}/entries":             {needs: readTable, domains: true, newest: true, answer: s.listEntries},
		"POST /v1/tables/{table}/entries":            {needs: readTable, domains: true, newest: true, answer: s.lookup},
		"GET /v1/tables/{table}/entries/{key...}":    {needs: readTable, domains: true, newest: true, answer: s.get},
		"PUT /v1/tables/{table}/entries/{key...}":    {needs: writeTable, domains: true, answer: s.put},
		"DELETE /v1/tables/{table}/entries/{key...}": {needs: writeTable, domains: true, answer: s.delete},

		"GET /v1/route":    {needs: anyToken, domains: true, newest: true, answer: s.route},
		"GET /v1/find":     {needs: anyToken, domains: true, newest: true, answer: s.find},
		"POST /v1/replace": {needs: anyToken, domains: true, answer: s.replace},
		"POST /v1/batch":   {needs: anyToken, domains: true, answer: s.batch},
		"POST /v1/undo":    {needs: anyToken, domains: true, answer: s.undoStep},

		"POST /v1/commands":         {needs: operator, answer: s.changeTable},
		"POST /v1/join":             {needs: operator, answer: s.join},
		"POST /v1/leave":            {needs: operator, answer: func(c *call) (any, error) { return nil, s.Node.Leave(c.Context()) }},
		"DELETE /v1/members/{name}": {needs: operator, answer: remove},
		"POST /v1/leader":           {needs: operator, answer: lead},
		"POST /v1/keyring":          {needs: operator, answer: s.keyring},
		"GET /v1/sources":           {needs: operator, answer: sources},
		"POST /v1/sources/{table}":  {needs: operator, newest: true, answer: s.syncSource},
		"GET /v1/snapshot":          {needs: operator, newest: true, answer: s.saveSnapshot},
		"PUT /v1/snapshot":          {needs: operator, stream: true, answer: s.restoreSnapshot},

		"GET /v1/tokens":           {needs: admin, domains: true, newest: true, answer: s.listTokens},
		"POST /v1/tokens":          {needs: admin, domains: true, answer: s.createToken},
		"DELETE /v1/tokens/{name}": {needs: admin, domains: true, answer: s.revokeToken},
	}
}
