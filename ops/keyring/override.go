package keyring

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"postraft/cluster/nodestatus"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict/base/private"
)

// An override holds the changes of keys that an agent could not write to its secret file, which
// belongs to root under the systemd unit. It contains only fingerprints. Each part lapses as soon as
// the file is brought up to date, so the operator's file has the last word.
type override struct {
	// Use is the key to use for as long as the file starts with the key InsteadOf.
	Use       string `json:"use,omitempty"`
	InsteadOf string `json:"instead_of,omitempty"`

	// Removed lists keys that are not accepted although the file still contains them.
	Removed []string `json:"removed,omitempty"`
}

// validFor returns the parts of the override that still apply to the secrets of a file.
func (v override) validFor(inFile trust.Secrets) override {
	keys := inFile.Fingerprints()
	var valid override
	if v.InsteadOf == keys[0] && slices.Contains(keys[1:], v.Use) {
		valid.Use = v.Use
		valid.InsteadOf = v.InsteadOf
	}
	for _, key := range keys {
		if slices.Contains(v.Removed, key) {
			valid.Removed = append(valid.Removed, key)
		}
	}
	// A file with nothing but removed keys means that the operator has gone back to them.
	if len(valid.Removed) == len(keys) {
		return override{}
	}
	return valid
}

// applyTo returns the secrets that result from those of a file, the one in use first.
func (v override) applyTo(inFile trust.Secrets) trust.Secrets {
	valid := v.validFor(inFile)
	var secrets trust.Secrets
	for _, secret := range inFile {
		key := trust.Fingerprint(secret)
		switch {
		case slices.Contains(valid.Removed, key):
		case key == valid.Use:
			secrets = slices.Insert(secrets, 0, secret)
		default:
			secrets = append(secrets, secret)
		}
	}
	return secrets
}

// readOverride returns the content of StateFile, which may be missing.
func (r *Ring) readOverride() (override, error) {
	text, err := os.ReadFile(r.StateFile)
	if errors.Is(err, fs.ErrNotExist) {
		return override{}, nil
	}
	if store.IsIOError(err) {
		return override{}, r.damagedStateError(err)
	}
	if err != nil {
		return override{}, fmt.Errorf("read the state of the keyring: %w", err)
	}
	var saved override
	if err := json.Unmarshal(text, &saved); err != nil {
		return override{}, r.damagedStateError(err)
	}
	return saved, nil
}

func (r *Ring) damagedStateError(cause error) error {
	return fmt.Errorf("%s is damaged: %w; make sure that the secret file %s starts with the secret in use, and then delete %s",
		r.StateFile, cause, r.File, r.StateFile)
}

// writeOverride atomically replaces StateFile, or removes it if nothing is overridden.
func (r *Ring) writeOverride(v override) error {
	if v.Use == "" && len(v.Removed) == 0 {
		return os.RemoveAll(r.StateFile)
	}
	if r.StateFile == "" {
		return errors.New("the keyring has no state file")
	}
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return private.WriteFile(r.StateFile, append(text, '\n'))
}

// Load returns the secrets with which the node starts: those of the secret file, with the changes that
// the agent could not write to it.
func (r *Ring) Load() (trust.Secrets, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.loadLocked()
}

func (r *Ring) loadLocked() (trust.Secrets, error) {
	inFile, saved, err := r.readLocked()
	if err != nil {
		return nil, err
	}

	// A part that has lapsed must not come back when the operator edits the file again. A full disk
	// must not prevent the start, however.
	valid := saved.validFor(inFile)
	if valid.Use != saved.Use || len(valid.Removed) != len(saved.Removed) {
		if err := r.writeOverride(valid); err != nil {
			r.Logger.Warn("cannot update the state of the keyring", "err", err)
		}
	}
	return valid.applyTo(inFile), nil
}

// readLocked returns the secrets in the file, and the saved override of them.
func (r *Ring) readLocked() (inFile trust.Secrets, saved override, err error) {
	inFile, err = ReadFile(r.File)
	if err != nil {
		return nil, override{}, err
	}
	saved, err = r.readOverride()
	return inFile, saved, err
}

// recordLocked makes a request to use or remove a key permanent, as far as the secret file does not reflect it.
func (r *Ring) recordLocked(o order) error {
	inFile, saved, err := r.readLocked()
	if err != nil {
		return err
	}
	if o.Do == Use {
		saved.Use = o.Key
		saved.InsteadOf = trust.Fingerprint(inFile[0])
	} else {
		saved.Removed = append(saved.Removed, o.Key)
	}
	return r.writeOverride(saved.validFor(inFile))
}

// Outdated returns a message for the operator if the secret file still contains a removed key.
func (r *Ring) Outdated() (condition nodestatus.Condition, isOutdated bool) {
	saved, err := r.readOverride()
	if err != nil || len(saved.Removed) == 0 {
		return nodestatus.Condition{}, false
	}
	inFile, err := ReadFile(r.File)
	if err != nil {
		return nodestatus.Condition{}, false
	}
	secrets := saved.applyTo(inFile)
	if len(secrets) == len(inFile) {
		return nodestatus.Condition{}, false
	}
	return nodestatus.Condition{
		Text:   r.File + " still contains a removed key, so this node could not rejoin with an empty data directory",
		Advice: updateAdvice(trust.Fingerprint(secrets[0])),
	}, true
}

// updateAdvice says how to bring a secret file up to date after a rotation to a key.
func updateAdvice(key string) string {
	return "copy the file from an updated host, or run as root on its host: postraft keyring rotate " + key
}

// CheckState returns the error with which Load would fail because of StateFile. Unlike Load, it never writes that file.
func (r *Ring) CheckState() error {
	_, err := r.readOverride()
	return err
}
