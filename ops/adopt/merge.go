package adopt

import "postraft/ops/adopt/internal/importer"

// A Merge is the change that the edit of an original file has made to its raft table. See RelayConfig.OnMerge.
type Merge = importer.Merge
