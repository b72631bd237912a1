module replicatedlog

go 1.22
