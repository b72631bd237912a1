module schedules

go 1.22
