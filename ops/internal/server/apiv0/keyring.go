package apiv0

import (
	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
	"postraft/ops/keyring"
)

// The old command leaves two things to the agent that the current one does itself: checking that a change of keys
// is safe, and comparing each member's secret file with its loaded keys.

// listKeys returns the cluster secrets of all members, identified by their fingerprints.
func listKeys(r *gate.Request) ([]keyring.Member, error) {
	return operateKeyring(r, keyring.List, "")
}

// reloadKeys makes all members read their secret files again.
func reloadKeys(r *gate.Request) ([]keyring.Member, error) {
	return operateKeyring(r, keyring.Reload, "")
}

// useKey makes all members use a secret that they already accept.
func useKey(r *gate.Request) ([]keyring.Member, error) {
	return changeKey(r, keyring.Use)
}

// removeKey makes all members stop accepting a secret.
func removeKey(r *gate.Request) ([]keyring.Member, error) {
	return changeKey(r, keyring.Remove)
}

type keyRequest struct {
	Fingerprint string `json:"key"`
	Force       bool   `json:"force"` // go ahead even if that cuts off a member
}

// changeKey performs keyring.Use or keyring.Remove on all members, unless that would cut one of them off.
func changeKey(r *gate.Request, action string) ([]keyring.Member, error) {
	request, err := gate.DecodeJSON[keyRequest](r)
	if err != nil {
		return nil, err
	}
	if request.Fingerprint == "" {
		return nil, api.Errorf(api.Usage, "the fingerprint of the key is missing")
	}

	self, err := r.Session.Health()
	if err != nil {
		return nil, err
	}
	members, err := r.Session.Keyring(r.Context(), keyring.List, "")
	if err != nil {
		return nil, err
	}
	if err := keyring.Check(self.ID, members, action, request.Fingerprint, request.Force); err != nil {
		return nil, err
	}
	return operateKeyring(r, action, request.Fingerprint)
}

// operateKeyring performs an action on all members. It adds a warning to each member whose secret file differs from
// its loaded keys.
func operateKeyring(r *gate.Request, action, fingerprint string) ([]keyring.Member, error) {
	members, err := r.Session.Keyring(r.Context(), action, fingerprint)
	if err != nil {
		return nil, err
	}
	for i, member := range members {
		if member.Warning == "" {
			_, members[i].Warning = keyring.CompareFile(member)
		}
	}
	return members, nil
}
