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

func getOpenAPI(*gate.Request) (json.RawMessage, error) {
	return openAPIDocument, nil
}

// getStatus returns the status of the agent. It works without a leader.
func getStatus(r *gate.Request) (api.Status, error) {
	return r.Session.Status()
}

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

func joinCluster(r *gate.Request) error {
	return r.Session.Join(r.Context(), r.URL.Query()["address"])
}

func leaveCluster(r *gate.Request) error {
	return r.Session.Leave(r.Context())
}

func removeMember(r *gate.Request) error {
	return r.Session.RemoveMember(r.Context(), r.PathValue("name"))
}

func transferLeader(r *gate.Request) error {
	return r.Session.TransferLeader(r.Context(), r.Query("name"))
}

// operateKeyring makes every member perform an action on its secrets, and returns the secrets that each has
// afterwards.
func operateKeyring(r *gate.Request) ([]keyring.Member, error) {
	return r.Session.Keyring(r.Context(), r.Query("do"), r.Query("fingerprint"))
}

func listSources(r *gate.Request) ([]api.SourceState, error) {
	return r.Session.SourceStates(r.Context())
}

func forgetSource(r *gate.Request) error {
	return r.Session.ForgetSource(r.Table)
}

func getConfiguration(r *gate.Request) (api.AgentConfiguration, error) {
	configuration, err := r.Session.Configuration()
	if err != nil {
		return api.AgentConfiguration{}, err
	}
	configuration.UsedBy, err = r.Session.UsedBy(r.Context())
	return configuration, err
}

func reloadAgent(r *gate.Request) error {
	return r.Session.Reload(r.Context())
}
