package apiv1

import (
	_ "embed"
	"encoding/json"
	"strconv"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/keyring"
	"postraft/ops/server/gate"
)

//go:embed openapi.json
var openAPIDocument []byte

// getOpenAPI returns the OpenAPI description of the endpoints that a token can use.
func getOpenAPI(*gate.Request) (json.RawMessage, error) {
	return openAPIDocument, nil
}

// getStatus returns the status of the agent. It works without a leader.
func getStatus(r *gate.Request) (api.Status, error) {
	return r.Session.Status()
}

// listMembers returns the members of the cluster.
func listMembers(r *gate.Request) ([]cluster.Member, error) {
	text := r.Query("wait_index")
	if text == "" {
		return r.Session.Members(r.Context())
	}
	index, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return nil, api.Errorf(api.Usage, "wait_index must be a raft index, not %q", text)
	}
	return r.Session.MembersAt(r.Context(), index)
}

// joinCluster makes the node join the members whose gossip addresses are in the query.
func joinCluster(r *gate.Request) error {
	return r.Session.Join(r.Context(), r.URL.Query()["address"])
}

// leaveCluster permanently removes the node from its cluster.
func leaveCluster(r *gate.Request) error {
	return r.Session.Leave(r.Context())
}

// removeMember removes a member that is permanently down.
func removeMember(r *gate.Request) error {
	return r.Session.RemoveMember(r.Context(), r.PathValue("name"))
}

// transferLeader transfers the leadership to the voter named in the query, or to any other.
func transferLeader(r *gate.Request) error {
	return r.Session.TransferLeader(r.Context(), r.Query("name"))
}

// operateKeyring makes every member perform an action on its secrets, and returns the secrets that each has
// afterwards.
func operateKeyring(r *gate.Request) ([]keyring.Member, error) {
	return r.Session.Keyring(r.Context(), r.Query("do"), r.Query("fingerprint"))
}

// listSources returns the state of the tables that are synchronized from a source.
func listSources(r *gate.Request) ([]api.SourceState, error) {
	return r.Session.SourceStates(r.Context())
}

// forgetSource ends a source that no node defines any more.
func forgetSource(r *gate.Request) error {
	return r.Session.ForgetSource(r.Table)
}

// getConfiguration says where the agent's settings are.
func getConfiguration(r *gate.Request) (api.AgentConfiguration, error) {
	configuration, err := r.Session.Configuration()
	if err != nil {
		return api.AgentConfiguration{}, err
	}
	configuration.UsedBy, err = r.Session.UsedBy(r.Context())
	return configuration, err
}

// reloadAgent makes the agent read its settings again.
func reloadAgent(r *gate.Request) error {
	return r.Session.Reload(r.Context())
}
