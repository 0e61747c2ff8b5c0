package status

// RemarkReplaced says that the app still runs a program that has been replaced on disk.
const RemarkReplaced RemarkKind = "replaced"
