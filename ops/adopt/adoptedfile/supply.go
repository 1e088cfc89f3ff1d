package adoptedfile

import (
	"context"

	"postraft/ops/api"
)

// Supply reads the present version of a file that the agent may not read, and stores it for the agent. The caller must be root.
func (s Store) Supply(ctx context.Context, reader Reader, o Original) (api.SuppliedVersion, error) {
	files, err := o.Locate()
	if err != nil {
		return api.SuppliedVersion{}, err
	}
	version, err := reader.ReadVersion(ctx, o, files, s.Base(o))
	if err != nil {
		return api.SuppliedVersion{}, err
	}
	if err := s.keepVersion(o.Table, version); err != nil {
		return api.SuppliedVersion{}, err
	}
	return api.SuppliedVersion{Digest: version.Digest().String(), Changed: files.VersionStamp.Changed}, nil
}
