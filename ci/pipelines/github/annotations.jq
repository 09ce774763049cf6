# Converts report.json to GitHub annotations: one for each failed or inconclusive cell, and for each
# known deviation in a strict run. Text is escaped so that it cannot inject a workflow command.
def safe: gsub("%"; "%25") | gsub("\r"; "%0D") | gsub("\n"; "%0A") | gsub("##(?<name>[A-Za-z]*)\\["; "##\(.name)\\[");
def safe_name: safe | gsub(":"; "%3A") | gsub(","; "%2C");

.run.strict as $strict
| .cells[]
| (if .outcome == "fail" or (.outcome == "known" and $strict) then "error"
  elif .outcome == "inconclusive" then "warning"
  else empty end) as $level
| "::\($level) title=\(.outcome | safe_name) \(.id | safe_name)::\(.title | safe)%0A\(.reason | safe)"
