package setup

import (
	"bytes"
	"compress/zlib"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"postraft/cluster"
	"postraft/cluster/trust"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/keyring"
)

// The text of an invitation is invitationPrefix, the format, a colon, and the JSON of an Invitation in zlib and URL-safe base64.
// zlib has a checksum, and keeps the line of a large cluster short enough for a terminal.
const (
	invitationPrefix = "postraft-invitation-"
	invitationFormat = "1"

	// MaxInvitation limits the size of an invitation in bytes, both as text and as JSON.
	MaxInvitation = 1 << 20
)

// An Invitation has what a new node needs to join a cluster. It contains the secret.
type Invitation struct {
	Secrets trust.Secrets `json:"secrets"`
	Gossip  string        `json:"gossip"`  // address of the inviting node
	Version string        `json:"version"` // of the inviting node
	Level   int           `json:"level"`   // of the commands that it may commit
	Members []Member      `json:"members"` // the inviting node first

	// These describe the cluster at the time of the invitation. An invitation may lack both.
	Inventory *cluster.Inventory `json:"inventory,omitempty"`
	NoLeader  bool               `json:"no_leader,omitempty"`
}

// A Member is a node that was alive when the invitation was made.
type Member struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"`
}

// Invite returns an invitation to the cluster of an agent on this host. The agent never reveals its secret, so the caller must be
// able to read the secret file.
func Invite(ctx context.Context, agent *client.Client) (*Invitation, error) {
	status, err := agent.Status(ctx)
	if err != nil {
		return nil, err
	}
	if status.Role == "" {
		return nil, api.Errorf(api.Retry, "this node has not joined a cluster yet").Advise("see: postraft status")
	}
	secrets, err := secretsInUse(ctx, agent, status.ID)
	if err != nil {
		return nil, err
	}
	members, err := agent.Members(ctx)
	if err != nil {
		return nil, err
	}

	invitation := &Invitation{
		Secrets: secrets,
		Gossip:  status.Gossip,
		Version: status.Version,
		Level:   fsm.Level,
		Members: []Member{{ID: status.ID, Address: status.Address, Voter: status.Role == cluster.RoleVoter}},

		Inventory: new(cluster.InventoryOf(status.Tables)),
		NoLeader:  status.Leader == "",
	}
	for _, member := range members {
		if member.ID != status.ID && member.Alive == cluster.Alive {
			invitation.Members = append(invitation.Members, Member{
				ID:      member.ID,
				Address: member.Address,
				Voter:   member.Role == cluster.RoleVoter,
			})
		}
	}
	return invitation, nil
}

// secretsInUse returns the secrets that a node accepts, the one in use first. During a rotation, its file may have others.
func secretsInUse(ctx context.Context, agent *client.Client, id string) (trust.Secrets, error) {
	members, err := agent.Keyring(ctx, keyring.List, "")
	if err != nil {
		return nil, err
	}
	index := slices.IndexFunc(members, func(member keyring.Member) bool { return member.ID == id && member.File != "" })
	if index < 0 {
		return nil, api.Errorf(api.Retry, "the agent does not name its secret file").Advise("see: postraft keyring list")
	}
	self := members[index]
	inFile, err := keyring.ReadFile(self.File)
	if errors.Is(err, fs.ErrPermission) {
		return nil, api.Errorf(api.Denied, "cannot read the secret file %s", self.File).Advise("run the command as root")
	}
	if err != nil {
		return nil, api.Errorf(api.Config, "%v", err)
	}

	var secrets trust.Secrets
	for _, fingerprint := range self.Accepts {
		line := slices.Index(inFile.Fingerprints(), fingerprint)
		if line < 0 {
			return nil, api.Errorf(api.Config, "%s lacks the key %s, which the agent accepts", self.File, fingerprint).
				Advise("see: postraft keyring list")
		}
		secrets = append(secrets, inFile[line])
	}
	return secrets, nil
}

// Text returns the invitation as one word.
func (i *Invitation) Text() string {
	var packed bytes.Buffer
	writer := zlib.NewWriter(&packed)
	json.NewEncoder(writer).Encode(i) // Neither this type nor a buffer can fail.
	writer.Close()
	return invitationPrefix + invitationFormat + ":" + base64.RawURLEncoding.EncodeToString(packed.Bytes())
}

// ContainsInvitation reports whether a text has the start of an invitation, and must therefore not be shown.
func ContainsInvitation(text string) bool {
	return strings.Contains(text, invitationPrefix)
}

// ParseInvitation is the inverse of Text. It ignores the words around the invitation, such as the banner of a login. Its errors do
// not quote the text.
func ParseInvitation(text string) (*Invitation, error) {
	// Editors and shells on Windows add a byte order mark, and may write UTF-16.
	text, _, err := transform.String(unicode.BOMOverride(transform.Nop), text)
	if err != nil {
		return nil, api.Errorf(api.BadData, "cannot decode the invitation: %v", err).Advise("save it as UTF-8")
	}
	words := strings.Fields(strings.ReplaceAll(text, "\ufeff", "")) // A saved invitation that follows other text keeps its mark.
	index := slices.IndexFunc(words, func(word string) bool { return strings.HasPrefix(word, invitationPrefix) })
	if index < 0 {
		return nil, api.Errorf(api.BadData, "the input has no invitation").Advise("make one on a node of the cluster with: postraft invite")
	}
	format, encoded, isComplete := strings.Cut(strings.TrimPrefix(words[index], invitationPrefix), ":")
	if isComplete && format != invitationFormat {
		return nil, api.Errorf(api.BadData, "the invitation is from a newer version of postraft").
			Advise("install the version that the other relays run")
	}
	invitation, err := decodeInvitation(encoded)
	if err != nil || len(invitation.Secrets) == 0 || len(invitation.Members) == 0 || invitation.Gossip == "" {
		return nil, api.Errorf(api.BadData, "the invitation is incomplete or damaged").
			Advise("copy the whole output of \"postraft invite\", as one line")
	}
	return invitation, nil
}

func decodeInvitation(encoded string) (*Invitation, error) {
	reader, err := zlib.NewReader(base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(encoded)))
	if err != nil {
		return nil, err
	}
	// zlib verifies its checksum only at the end of the data.
	document, err := io.ReadAll(io.LimitReader(reader, MaxInvitation))
	if err != nil {
		return nil, err
	}
	invitation := &Invitation{}
	if err := json.Unmarshal(document, invitation); err != nil {
		return nil, err
	}
	return invitation, nil
}
