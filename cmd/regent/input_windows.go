package main

import "io"

func mayReadInput(io.Reader) bool { return true }
