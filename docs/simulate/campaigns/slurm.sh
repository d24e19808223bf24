#!/usr/bin/env bash
# A campaign of the simulator as an array of jobs: sbatch --array=1-64 slurm.sh SEEDS [DIRECTORY] [OPTIONS of klamm sim campaign]
#SBATCH --job-name=klamm-campaign
#SBATCH --cpus-per-task=4
#SBATCH --mem=2G
#SBATCH --time=04:00:00
#SBATCH --requeue
set -euo pipefail
seeds=${1:?how many seeds the whole campaign has}
directory=${2:-klamm-campaign}
shift $(($# > 2 ? 2 : $#))
shard=$((SLURM_ARRAY_TASK_ID - SLURM_ARRAY_TASK_MIN + 1))
exec klamm sim campaign --seeds "$seeds" --shard "$shard/$SLURM_ARRAY_TASK_COUNT" --jobs "$SLURM_CPUS_PER_TASK" \
    --resume --no-shrink --report "$directory/shard-$shard" "$@"
