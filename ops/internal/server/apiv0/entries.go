package apiv0

import (
	"encoding/base64"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// An entryRequest is the body of every request about one entry. Each endpoint uses only some of the fields.
type entryRequest struct {
	Key        []byte `json:"key"`
	Value      []byte `json:"value"`
	Consistent bool   `json:"consistent"` // wait for all acknowledged writes before the lookup
}

// getEntry looks up one key. A missing key is not an error.
func getEntry(r *gate.Request) (api.Value, error) {
	request, err := gate.DecodeJSON[entryRequest](r)
	if err != nil {
		return api.Value{}, err
	}
	if request.Consistent {
		if err := r.Session.Barrier(r.Context()); err != nil {
			return api.Value{}, err
		}
	}
	values, err := r.Session.Lookup(r.Context(), r.Table, [][]byte{request.Key})
	if err != nil {
		return api.Value{}, err
	}
	return values[0], nil
}

type lookupRequest struct {
	Keys [][]byte `json:"keys"`
}

// lookUpKeys returns the values of many keys, in the order of the keys.
func lookUpKeys(r *gate.Request) ([]api.Value, error) {
	request, err := gate.DecodeJSON[lookupRequest](r)
	if err != nil {
		return nil, err
	}
	return r.Session.Lookup(r.Context(), r.Table, request.Keys)
}

// explainReply is a tables.Explanation whose keys and value are in base64.
type explainReply struct {
	tables.Explanation
	Key   []byte `json:"key"`
	Asked []byte `json:"asked"`
	Value []byte `json:"value"` // null if it is empty or the key was not found
}

// explainLookup looks up one key and explains the result. This is the only endpoint that can fold the key.
func explainLookup(r *gate.Request) (explainReply, error) {
	request, err := gate.DecodeJSON[entryRequest](r)
	if err != nil {
		return explainReply{}, err
	}
	lookup, err := r.Session.Get(r.Table, request.Key, boolParam(r, "exact"))
	if err != nil {
		return explainReply{}, err
	}

	reply := explainReply{
		Explanation: lookup,
		Key:         request.Key,
		Asked:       []byte(lookup.Asked),
	}
	if lookup.Value != "" {
		reply.Value = []byte(lookup.Value)
	}
	return reply, nil
}

// putEntry writes one entry.
func putEntry(r *gate.Request) (indexReply, error) {
	request, err := gate.DecodeJSON[entryRequest](r)
	if err != nil {
		return indexReply{}, err
	}
	// A missing value must stay an empty one, because nil would delete the entry.
	value := append([]byte{}, request.Value...)
	if _, err := writeEntry(r, request.Key, value); err != nil {
		return indexReply{}, err
	}
	return newIndexReply(r), nil
}

type deleteReply struct {
	indexReply
	Found bool `json:"found"`
}

// deleteEntry deletes one entry. A missing entry is not an error.
func deleteEntry(r *gate.Request) (deleteReply, error) {
	request, err := gate.DecodeJSON[entryRequest](r)
	if err != nil {
		return deleteReply{}, err
	}
	result, err := writeEntry(r, request.Key, nil)
	if err != nil {
		return deleteReply{}, err
	}
	return deleteReply{indexReply: newIndexReply(r), Found: result.Found}, nil
}

// writeEntry submits the change of one entry. A nil value deletes it.
func writeEntry(r *gate.Request, key, value []byte) (service.Result, error) {
	write := &tables.WriteEntry{Table: r.Table, Key: key, Value: value}
	result, err := r.Session.Submit(r.Context(), write, service.WriteOptions{OverrideSource: r.Flag("force")})
	if err != nil {
		return service.Result{}, err
	}
	r.SetWarnings(result.Warnings)
	return result, nil
}

// listEntries streams the entries whose keys start with a prefix, as frames.
func listEntries(r *gate.Request) error {
	prefix, err := base64Param(r, "prefix")
	if err != nil {
		return err
	}
	entries, err := r.Session.Entries(r.Table, prefix)
	if err != nil {
		return err
	}
	writeFrames(r.Writer, frameEntry, fsm.Additions(entries))
	return nil
}

// base64Param returns the bytes of a query parameter in URL-safe base64.
func base64Param(r *gate.Request, name string) ([]byte, error) {
	value, err := base64.URLEncoding.DecodeString(r.Query(name))
	if err != nil {
		return nil, api.Errorf(api.Usage, "%s: %v", name, err)
	}
	return value, nil
}
