package ops

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"time"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/access/apicert"
	"postraft/ops/internal/feature/mirror"
	"postraft/ops/internal/fsutil"
	"postraft/ops/internal/server"
	"postraft/ops/keyring"
	"postraft/ops/sourcesync"
	"postraft/ops/tables"
	"postraft/proxy"
	"postraft/proxy/postcmd"
)

// Errorf calls api.Errorf.
func Errorf(kind Kind, format string, args ...any) *Error {
	return api.Errorf(kind, format, args...)
}

// Classify calls api.ForOperator.
func Classify(err error) *Error {
	return api.ForOperator(err)
}

// NobodyLeft returns the error for a replacement that would leave an alias without recipients.
func NobodyLeft(r tables.Replaced) error {
	return api.ForOperator(&tables.Refusal{Reason: tables.ErrEmptyAlias, Text: r.Refused})
}

// NewStatus calls api.NewStatus.
func NewStatus(n tables.Node) Status {
	return api.NewStatus(n)
}

// UsesHere returns the JSON of api.LocalTableUses.
func UsesHere(node, table string, counts proxy.Counts) []byte {
	encoded, _ := json.Marshal(api.LocalTableUses(node, table, counts)) // cannot fail for this type
	return encoded
}

// NewClient calls client.New.
func NewClient(path string, timeout time.Duration) *Client {
	return client.New(path, timeout)
}

// NewRemoteClient calls client.NewRemote.
func NewRemoteClient(url, token, fingerprint string, timeout time.Duration) *Client {
	return client.NewRemote(url, token, fingerprint, timeout)
}

// ParsePercent calls client.ParsePercent.
func ParsePercent(text string) (float64, error) {
	return client.ParsePercent(text)
}

// CheckKeyring calls keyring.Check.
func CheckKeyring(self string, members []keyring.Member, do, key string, force bool) error {
	return keyring.Check(self, members, do, key, force)
}

// CompareSecretFile calls keyring.CompareFile.
func CompareSecretFile(m keyring.Member) (state, next string) {
	return keyring.CompareFile(m)
}

// CheckRemote calls sourcesync.CheckRemote.
func CheckRemote(ctx context.Context, from source.Source) ([]RemoteCheck, error) {
	return sourcesync.CheckRemote(ctx, from)
}

// PostmapFinder calls sourcesync.PostmapFinder.
func PostmapFinder(postfix postcmd.Postfix) source.Finder {
	return sourcesync.PostmapFinder(postfix)
}

// SourceError calls sourcesync.ClassifyError.
func SourceError(err error) error {
	return sourcesync.ClassifyError(err)
}

// CheckMirror returns an error unless a Mirror can write tables of the target's type.
func CheckMirror(target dict.Name) error {
	return mirror.CheckTarget(target)
}

// CheckWritable returns an error if this process cannot create files in a directory.
func CheckWritable(dir string) error {
	return fsutil.CheckWritable(dir)
}

// ReadOnlyError returns the error for a directory that is read-only for the agent.
func ReadOnlyError(dir string) error {
	return fsutil.ReadOnlyError(dir)
}

// ListenUnix listens on a unix stream socket with the given mode.
func ListenUnix(path string, mode os.FileMode) (net.Listener, error) {
	return fsutil.ListenUnix(path, mode)
}

// ListenTLS opens a listener for Server.ServeRemote.
func ListenTLS(ctx context.Context, address string, c Certificate) (net.Listener, error) {
	return server.ListenTLS(ctx, address, c)
}

// OwnCertificate returns the self-signed certificate in a data directory.
func OwnCertificate(dir string) Certificate {
	return apicert.SelfSigned(dir)
}
