"""Executes the procedures of the runbook, the backup page and the operations page on secured clusters under load."""
