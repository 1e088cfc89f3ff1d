package cluster

// A WatchedFile is a file that a node imports into a table whenever it changes. Other changes of the table are lost then. So each
// node knows the files of all nodes, and can warn of that.
type WatchedFile struct {
	Node  string `json:"node"`
	Table string `json:"table"`
	Path  string `json:"path"`
}

// WatchedFiles returns the watched files of all servers, as the leader has last reported them.
func (n *Node) WatchedFiles() []WatchedFile { return n.report.Load().AllWatched }
