package sourcesync

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/source"
)

// digestBytes is enough to tell the definitions of one table apart.
const digestBytes = 8

// digestKey returns the key for digests, or "" until the node knows its cluster. The key comes from the id of the cluster, not from its
// secret, so that a node which is down during a rotation keeps a comparable digest.
func (c *Coordinator) digestKey() string {
	id := c.node.ClusterID()
	if id == "" {
		return ""
	}
	return keyedDigest(id, "definitions of sources")
}

// digestOf returns the digest of a source's definition; see source.Source.Definition.
func digestOf(table Table, key string) (string, error) {
	definition, err := table.Source.Definition(table.Table)
	if err != nil {
		return "", err
	}
	return keyedDigest(key, fmt.Sprintln(table.Table, cmp.Or(table.Type, dict.TypeHash), definition)), nil
}

// A parsedDefinition is the digest of a source's definition, with the inputs from which it was computed.
type parsedDefinition struct {
	key      string
	settings string // see storedSettings
	digest   string
}

// parseDefinition returns the present digest of the source, and records its database and its login. It runs once a second, so it does not
// parse the same settings again.
func (o *trackedSource) parseDefinition(key string, previous parsedDefinition) (*parsedDefinition, error) {
	table := o.table
	settings := storedSettings(table.Source)
	if settings != "" {
		if settings == previous.settings && key == previous.key {
			return &previous, nil
		}
		table.Source.Text = settings // The digest must belong to this version, even if there is a newer one by now.
	}
	o.setDatabase(table.Source.Database())
	o.setLogin(table.Source.Login())
	digest, err := digestOf(table, key)
	if err != nil {
		return nil, err
	}
	return &parsedDefinition{key: key, settings: settings, digest: digest}, nil
}

// storedSettings returns the text of the settings that the agent has in memory, as for a migrated SQL or LDAP table. It is empty if they
// must be read from a file.
func storedSettings(from source.Source) string {
	if from.Text != "" {
		return from.Text
	}
	duplicate, hasDuplicate := from.Duplicate()
	if !hasDuplicate || from.Store == nil {
		return ""
	}
	text, err := from.Store.SettingsOf(duplicate)
	if err != nil {
		return "" // Parsing the source meets this error again, and reports it.
	}
	return string(text)
}

// loginHint returns a few bits of a digest of a login. They tell nearly all logins apart, and are too few to test a guess of the password.
func loginHint(key, login string) string {
	const hexDigits = 3
	return keyedDigest(key, login)[:hexDigits]
}

func keyedDigest(key, text string) string {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil)[:digestBytes])
}

// definitionID returns the value of api.SourceState.Definition.
func definitionID(key, digest string) string {
	if key == "" || digest == "" {
		return ""
	}
	return key + "." + digest
}

// Differs reports whether a source is defined differently from the one that a cluster has for its table. That is unknown, and the result
// false, if the cluster has not told its definition.
func (t Table) Differs(existing api.SourceState) (bool, error) {
	key, theirs, isKnown := strings.Cut(existing.Definition, ".")
	if !isKnown {
		return false, nil
	}
	ours, err := digestOf(t, key)
	if err != nil {
		return false, ClassifyError(err)
	}
	return ours != theirs, nil
}
