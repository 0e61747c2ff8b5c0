package status

// Interrupted begins the Check of an app that keeps its node, but that somebody else has stopped for a while.
const Interrupted = "down: "
