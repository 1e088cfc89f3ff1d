package keyring

import (
	"context"
	"slices"
	"strings"

	"postraft/ops/api"
)

// A Sender makes all members perform an action, as Order does. A client.Client is one.
type Sender interface {
	Keyring(ctx context.Context, action, fingerprint string) ([]Member, error)
}

// Rotate makes all members use a key that is in their secret files, and remove every other key. It
// returns their keys afterwards. selfID is the server id of the local node.
//
// Each step is checked against the current keys of all members and may be repeated, so after an
// interruption or an error it is safe to call Rotate again, from any node.
func Rotate(ctx context.Context, sender Sender, selfID, key string) ([]Member, error) {
	members, err := sendToAll(ctx, sender, Reload, "")
	if err != nil {
		return nil, err
	}
	if err := requireKey(members, key); err != nil {
		return nil, err
	}
	members, err = sendToAll(ctx, sender, Use, key)
	if err != nil {
		return nil, err
	}

	for _, oldKey := range otherKeys(members, key) {
		if err := Check(selfID, members, Remove, oldKey, false); err != nil {
			return nil, err
		}
		members, err = sendToAll(ctx, sender, Remove, oldKey)
		if err != nil {
			return nil, err
		}
	}
	return members, nil
}

// sendToAll performs an action, and returns an error unless every server has confirmed it.
func sendToAll(ctx context.Context, sender Sender, action, key string) ([]Member, error) {
	members, err := sender.Keyring(ctx, action, key)
	if err != nil {
		return nil, err
	}
	for _, member := range members {
		if member.Silent != "" && member.Server {
			return nil, api.Errorf(api.UnknownOutcome, "%s did not answer the step %q: %s", member.Name, action, member.Silent).
				Advise("see postraft keyring list; start or remove that node, and repeat the command")
		}
		if member.Refused != "" {
			return nil, api.Errorf(api.Retry, "the step %q failed on %s: %s", action, member.Name, member.Refused).
				Advise("the other members have made that step; fix this one and repeat the command")
		}
	}
	return members, nil
}

// requireKey returns an error unless every member that has answered accepts a key.
func requireKey(members []Member, key string) error {
	var lacking []string
	for _, member := range members {
		if member.Silent == "" && !slices.Contains(member.Accepts, key) {
			lacking = append(lacking, member.Name)
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	return api.Errorf(api.Refused, "the key %s is missing on %s", key, strings.Join(lacking, ", ")).
		Advise("copy the secret file there after postraft keygen --add, and repeat the command")
}

func otherKeys(members []Member, except string) []string {
	var keys []string
	for _, member := range members {
		for _, key := range member.Accepts {
			if key != except && !slices.Contains(keys, key) {
				keys = append(keys, key)
			}
		}
	}
	return keys
}
