"""Stand-ins for the four programs of SLURM that submitit calls. They start each job at once, on this machine."""

import os

PROGRAMS = {
    "sbatch": """
        cp "$1" "$jobs/$$.script"
        (
            SLURM_JOB_ID=$$ bash "$jobs/$$.script" && state=COMPLETED || state=FAILED
            [ -e "$jobs/$$.cancelled" ] && state="CANCELLED by 1000"
            echo "$state" > "$jobs/$$.ending"
            mv "$jobs/$$.ending" "$jobs/$$.state"
        ) < /dev/null > /dev/null 2>&1 &
        echo "Submitted batch job $$"
    """,
    "srun": """
        path() { echo "$1" | sed "s/%j/$SLURM_JOB_ID/; s/%t/0/"; }
        output=$(path "$3") errors=$(path "$5")  # srun --unbuffered --output PATH --error PATH COMMAND
        shift 5
        echo $$ > "$jobs/$SLURM_JOB_ID.pid"
        [ -e "$jobs/$SLURM_JOB_ID.cancelled" ] || exec "$@" > "$output" 2> "$errors"
    """,
    "sacct": """
        echo "JobID|State|NodeList"
        for script in "$jobs"/*.script; do
            id=$(basename "$script" .script)
            echo "$id|$(cat "$jobs/$id.state" 2> /dev/null || echo RUNNING)|node1"
        done
    """,
    "scancel": """
        touch "$jobs/$1.cancelled"
        [ -e "$jobs/$1.state" ] || [ ! -s "$jobs/$1.pid" ] || kill -KILL "$(cat "$jobs/$1.pid")"
    """,
}


def install(folder, monkeypatch):
    """Put the programs on ``PATH``. Return their folder, in which each job has a file ``ID.script``."""
    folder.mkdir()
    for name, text in PROGRAMS.items():
        (folder / name).write_text(f'#!/bin/sh\njobs=$(dirname "$0")\n{text}', encoding="utf-8")
        (folder / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(folder), prepend=os.pathsep)
    return folder
